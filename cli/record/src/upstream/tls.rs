//! Checks the server's certificate as strictly as libpq's `sslmode` asks for.
//!
//! Without root certificates, TLS only hides the traffic, and any certificate is accepted. With
//! them, the certificate must be signed by one of the roots, even under `require`. Only
//! `verify-full` also checks that the certificate names the host.

use super::url::{Roots, Settings, SslMode};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};
use std::sync::Arc;

/// Replaces the verifier of rustls, which always checks both the certificate's chain and its name.
#[derive(Debug)]
struct Verifier {
    /// Empty if the certificate is not checked.
    root_certificates: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

pub(super) fn client_config(settings: &Settings) -> Result<ClientConfig, String> {
    // The other provider has post-quantum key exchange, but takes minutes to compile.
    #[allow(deprecated)]
    let provider = rustls::crypto::ring::default_provider();
    let source = if settings.ssl_mode == SslMode::Disable { &Roots::None } else { &settings.roots };
    let root_certificates = load_roots(source)?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(root_certificates.iter().cloned());
    if roots.is_empty() && *source != Roots::None {
        return Err("sslrootcert has no usable certificate".into());
    }
    let verifier = Verifier {
        root_certificates,
        roots,
        checks_name: settings.ssl_mode == SslMode::VerifyFull,
        algorithms: provider.signature_verification_algorithms,
    };
    let builder = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    Ok(builder.with_no_client_auth())
}

fn load_roots(source: &Roots) -> Result<Vec<CertificateDer<'static>>, String> {
    match source {
        Roots::None => Ok(Vec::new()),
        Roots::System => Ok(rustls_native_certs::load_native_certs().certs),
        Roots::File(path) => {
            CertificateDer::pem_file_iter(path).and_then(Iterator::collect).map_err(|error| {
                format!("cannot read the certificates in {}: {error}", path.display())
            })
        }
    }
}

impl Verifier {
    fn accepts_any_server(&self) -> bool {
        self.root_certificates.is_empty()
    }
}

/// Whether verification failed because the certificate is not valid at the present time.
fn is_out_of_date(error: &Error) -> bool {
    use CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext};
    matches!(
        error,
        Error::InvalidCertificate(
            Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. }
        )
    )
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.accepts_any_server() {
            return Ok(ServerCertVerified::assertion());
        }
        let parsed = ParsedCertificate::try_from(certificate)?;
        let Self { roots, algorithms, .. } = self;
        // rustls does not let an authority's certificate identify a server. A self-signed
        // certificate usually is one, and libpq accepts it if the user has listed it as a root.
        let is_root = self.root_certificates.contains(certificate);
        verify_server_cert_signed_by_trust_anchor(
            &parsed,
            roots,
            intermediates,
            now,
            algorithms.all,
        )
        .or_else(|error| if is_root && !is_out_of_date(&error) { Ok(()) } else { Err(error) })?;
        if self.checks_name {
            verify_server_name(&parsed, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    // A signature shows that the server owns its certificate. That proves nothing if any
    // certificate is accepted, and checking it would rule out the old X.509 versions that rustls
    // cannot parse.

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.accepts_any_server() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.accepts_any_server() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
