#[derive(Debug, Clone, clap::Args)]
pub struct VerifyArgs {
    #[command(flatten)]
    inputs: crate::inputs::InputArgs,
}
pub fn verify(_args: &VerifyArgs) -> crate::Result<bool> {
    todo!()
}
