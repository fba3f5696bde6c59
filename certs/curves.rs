//! The key exchanges that a listener permits.
//!
//! A list only selects. Among the exchanges that both sides permit, rustls chooses by a ranking of its own.

use std::fmt;
use std::str::FromStr;

use rustls::NamedGroup;

/// At least one key exchange, without repetitions, in the order in which they were typed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Curves(Vec<&'static Curve>);

#[derive(Debug, PartialEq, Eq)]
struct Curve {
    group: NamedGroup,
    name: &'static str,
    /// Its names in OpenSSL, Java, Erlang and Go.
    aliases: &'static [&'static str],
    rank: Rank,
}

/// The ranking of rustls, best first. Within a rank, the client's order decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    PostQuantum,
    Classical,
    Weakened,
}

/// A word of a list that names no supported key exchange.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected one or more of {names}, with commas between them{fault}",
    names = CURVES.each_ref().map(|curve| curve.name).join(", "),
    fault = match .0.as_str() {
        "" => String::new(),
        word => format!("; {word:?} is none of these"),
    }
)]
pub struct UnknownCurve(String);

impl Curves {
    /// Whether a client with TLS 1.2 can use one of them.
    pub fn serve_tls12(&self) -> bool {
        self.0.iter().any(|curve| curve.rank != Rank::PostQuantum)
    }

    /// The first curve that is preferred although it was typed later, and the curve that it overtakes.
    pub fn overtaking(&self) -> Option<[&'static str; 2]> {
        let mut neighbours = self.0.array_windows();
        let [earlier, later] = neighbours.find(|[earlier, later]| later.rank < earlier.rank)?;
        Some([later.name, earlier.name])
    }

    pub(crate) fn contains(&self, group: NamedGroup) -> bool {
        self.0.iter().any(|curve| curve.group == group)
    }
}

impl FromStr for Curves {
    type Err = UnknownCurve;

    /// Colons separate too, as in the lists of OpenSSL, nginx and HAProxy.
    fn from_str(list: &str) -> Result<Self, UnknownCurve> {
        let mut curves = Vec::new();
        for word in list.split([',', ':']).map(str::trim) {
            let known = CURVES.iter().find(|curve| curve.is_named(word));
            let curve = known.ok_or_else(|| UnknownCurve(word.to_owned()))?;
            if !curves.contains(&curve) {
                curves.push(curve);
            }
        }
        Ok(Self(curves))
    }
}

impl fmt::Display for Curves {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = Vec::from_iter(self.0.iter().map(|curve| curve.name));
        formatter.write_str(&names.join(","))
    }
}

impl Curve {
    fn is_named(&self, word: &str) -> bool {
        let mut names = self.aliases.iter().chain([&self.name]);
        names.any(|name| name.eq_ignore_ascii_case(word))
    }
}

/// The key exchanges that rustls permits by default.
static CURVES: [Curve; 4] = [
    Curve {
        group: NamedGroup::X25519MLKEM768,
        name: "X25519MLKEM768",
        aliases: &[],
        rank: Rank::PostQuantum,
    },
    Curve {
        group: NamedGroup::secp384r1,
        name: "P-384",
        aliases: &["P384", "secp384r1", "CurveP384"],
        rank: Rank::Classical,
    },
    Curve {
        group: NamedGroup::X25519,
        name: "X25519",
        aliases: &["Curve25519"],
        rank: Rank::Weakened,
    },
    Curve {
        group: NamedGroup::secp256r1,
        name: "P-256",
        aliases: &["P256", "secp256r1", "prime256v1", "CurveP256"],
        rank: Rank::Weakened,
    },
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::provider::provider;

    #[test]
    fn each_default_of_rustls_has_a_name() {
        let defaults = Vec::from_iter(provider().kx_groups.iter().map(|group| group.name()));
        assert_eq!(defaults, CURVES.each_ref().map(|curve| curve.group));
    }

    #[test]
    fn a_list_may_have_the_usual_spellings() {
        for (list, expected) in [
            ("x25519mlkem768,x25519", "X25519MLKEM768,X25519"),
            ("p-256,P256,SECP256R1,prime256v1,CurveP256", "P-256"),
            ("secp384r1:X25519", "P-384,X25519"),
            ("curve25519, p384", "X25519,P-384"),
        ] {
            assert_eq!(list.parse::<Curves>().unwrap().to_string(), expected);
        }
    }

    #[test]
    fn only_a_better_rank_overtakes() {
        let overtaking = |list: &str| list.parse::<Curves>().unwrap().overtaking();
        assert_eq!(overtaking("X25519MLKEM768,P-384,P-256,X25519"), None);
        assert_eq!(overtaking("X25519,P-256,P-384"), Some(["P-384", "P-256"]));
    }

    #[test]
    fn an_error_names_the_valid_words_and_the_wrong_one() {
        let valid = "expected one or more of X25519MLKEM768, P-384, X25519, P-256, with commas between them";
        for (list, fault) in [
            ("", ""),
            ("X25519,", ""),
            ("X25519,P-521", "; \"P-521\" is none of these"),
            ("X25519 P-256", "; \"X25519 P-256\" is none of these"),
        ] {
            let error = list.parse::<Curves>().unwrap_err();
            assert_eq!(error.to_string(), format!("{valid}{fault}"));
        }
    }
}
