//! Values as bytes and back, for machines that run in processes of their own. A simulated network needs none of it.
//!
//! Both ends are the same program, so nothing is named and there are no versions. What is torn or nested too deeply is no
//! value; what is whole is believed, as a message of a simulated peer is.

use super::vec_map::VecMap;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use smallvec::SmallVec;

/// So many pointers may stand behind each other.
const DEPTH: u8 = 32;

/// Bytes that are being read.
#[derive(Debug)]
pub struct Bytes<'b> {
    rest: &'b [u8],
    depth: u8,
}

/// Something that can go from one process to another.
pub trait Carry: Sized {
    /// Adds it to some bytes.
    fn pack(&self, out: &mut Vec<u8>);
    /// Takes it from the beginning of some bytes.
    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self>;
}

/// The bytes of a value.
pub fn packed(value: &impl Carry) -> Vec<u8> {
    let mut out = Vec::new();
    value.pack(&mut out);
    out
}

/// The value that has just these bytes.
#[must_use]
pub fn unpacked<T: Carry>(rest: &[u8]) -> Option<T> {
    let mut bytes = Bytes { rest, depth: 0 };
    T::unpack(&mut bytes).filter(|_| bytes.rest.is_empty())
}

/// Lets a struct be carried field by field, or an enum by the tags of its variants. A `hashed` one has the same tags in
/// its digest (see `tagged!`).
#[macro_export]
macro_rules! carried {
    (struct $T:ty $(where $P:ident: $Bound:ident)? { $($f:tt),* $(,)? }) => {
        impl $(<$P: $Bound>)? $crate::carry::Carry for $T {
            #[inline]
            fn pack(&self, out: &mut alloc::vec::Vec<u8>) {
                $($crate::carry::Carry::pack(&self.$f, out);)*
            }

            #[inline]
            fn unpack(bytes: &mut $crate::carry::Bytes<'_>) -> Option<Self> {
                Some(Self { $($f: $crate::carry::Carry::unpack(bytes)?),* })
            }
        }
    };
    (enum $T:ty $(where $P:ident: $Bound:ident)? {
        $($tag:literal $V:ident $({ $($f:ident),* $(,)? })? $(($($b:ident),* $(,)?))?),* $(,)?
    }) => {
        impl $(<$P: $Bound>)? $crate::carry::Carry for $T {
            #[inline]
            fn pack(&self, out: &mut alloc::vec::Vec<u8>) {
                match self {
                    $(Self::$V $({ $($f),* })? $(($($b),*))? => {
                        out.push($tag);
                        $($($crate::carry::Carry::pack($f, out);)*)?
                        $($($crate::carry::Carry::pack($b, out);)*)?
                    })*
                }
            }

            #[inline]
            fn unpack(bytes: &mut $crate::carry::Bytes<'_>) -> Option<Self> {
                match <u8 as $crate::carry::Carry>::unpack(bytes)? {
                    $($tag => {
                        $($(let $f = $crate::carry::Carry::unpack(bytes)?;)*)?
                        $($(let $b = $crate::carry::Carry::unpack(bytes)?;)*)?
                        Some(Self::$V $({ $($f),* })? $(($($b),*))?)
                    })*
                    _ => None,
                }
            }
        }
    };
    (hashed $T:ty { $($variants:tt)* }) => {
        $crate::hash::tagged!($T { $($variants)* });
        $crate::carry::carried!(enum $T { $($variants)* });
    };
}

pub use carried;

macro_rules! numbers {
    ($($T:ty),*) => {$(
        impl Carry for $T {
            fn pack(&self, out: &mut Vec<u8>) {
                out.extend(self.to_le_bytes());
            }

            fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
                let (own, rest) = bytes.rest.split_first_chunk()?;
                bytes.rest = rest;
                Some(Self::from_le_bytes(*own))
            }
        }
    )*};
}

numbers!(u8, u16, u32, u64);
carried!(enum Option<T> where T: Carry { 0 None, 1 Some(a) });

impl Carry for bool {
    fn pack(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        u8::unpack(bytes).map(|it| it != 0)
    }
}

impl Carry for () {
    fn pack(&self, _: &mut Vec<u8>) {}

    fn unpack(_: &mut Bytes<'_>) -> Option<Self> {
        Some(())
    }
}

impl<A: Carry, B: Carry> Carry for (A, B) {
    fn pack(&self, out: &mut Vec<u8>) {
        self.0.pack(out);
        self.1.pack(out);
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        Some((A::unpack(bytes)?, B::unpack(bytes)?))
    }
}

impl<T: Carry> Carry for [T; 2] {
    fn pack(&self, out: &mut Vec<u8>) {
        self.iter().for_each(|it| it.pack(out));
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        <(T, T)>::unpack(bytes).map(Self::from)
    }
}

impl<T: Carry> Carry for Box<T> {
    fn pack(&self, out: &mut Vec<u8>) {
        T::pack(self, out);
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        bytes.depth = Some(bytes.depth + 1).filter(|depth| *depth <= DEPTH)?;
        let value = T::unpack(bytes)?;
        bytes.depth -= 1;
        Some(Self::new(value))
    }
}

impl<T: Carry> Carry for Rc<T> {
    fn pack(&self, out: &mut Vec<u8>) {
        T::pack(self, out);
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        Box::<T>::unpack(bytes).map(Self::from)
    }
}

/// Packs so many values as a `Vec` of them would be.
pub fn pack_all<'v, T: Carry + 'v>(
    count: u64,
    all: impl Iterator<Item = &'v T>,
    out: &mut Vec<u8>,
) {
    count.pack(out);
    all.for_each(|it| it.pack(out));
}

impl<T: Carry> Carry for Vec<T> {
    fn pack(&self, out: &mut Vec<u8>) {
        pack_all(self.len() as u64, self.iter(), out);
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        let count = u64::unpack(bytes).filter(|count| *count <= bytes.rest.len() as u64)?;
        (0..count).map(|_| T::unpack(bytes)).collect()
    }
}

impl<T: Carry> Carry for Rc<[T]> {
    fn pack(&self, out: &mut Vec<u8>) {
        pack_all(self.len() as u64, self.iter(), out);
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        Vec::unpack(bytes).map(Self::from)
    }
}

impl<T: Carry> Carry for SmallVec<[T; 1]> {
    fn pack(&self, out: &mut Vec<u8>) {
        pack_all(self.len() as u64, self.iter(), out);
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        Vec::unpack(bytes).map(Self::from)
    }
}

impl Carry for Rc<str> {
    fn pack(&self, out: &mut Vec<u8>) {
        pack_all(self.len() as u64, self.as_bytes().iter(), out);
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        str::from_utf8(&Vec::unpack(bytes)?).ok().map(Self::from)
    }
}

impl<K: Carry + Ord, V: Carry> Carry for VecMap<K, V> {
    fn pack(&self, out: &mut Vec<u8>) {
        (self.len() as u64).pack(out);
        for (key, value) in self.iter() {
            key.pack(out);
            value.pack(out);
        }
    }

    fn unpack(bytes: &mut Bytes<'_>) -> Option<Self> {
        Vec::<(K, V)>::unpack(bytes).map(Self::from_iter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq)]
    enum Nest {
        Words(Vec<(Rc<str>, Option<u16>)>),
        Within(Box<Self>),
    }

    carried!(enum Nest { 0 Words(a), 1 Within(a) });

    #[test]
    fn what_is_torn_or_too_deep_is_no_value() {
        let nest =
            Nest::Within(Box::new(Nest::Words([("ä".into(), Some(7)), ("".into(), None)].into())));
        let bytes = packed(&nest);
        assert_eq!(unpacked(&bytes), Some(nest));
        assert!((0..bytes.len()).all(|end| unpacked::<Nest>(&bytes[..end]).is_none()));
        assert_eq!(unpacked::<Nest>(&[&bytes[..], &[0]].concat()), None);
        assert_eq!(unpacked::<Nest>(&[&[1; 1_000][..], &bytes].concat()), None);
        assert_eq!(unpacked::<Vec<()>>(&[0xff; 8]), None);
    }
}
