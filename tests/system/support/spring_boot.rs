//! The versions of Spring Boot with which the manual's code must work.

use std::path::Path;

use super::{Running, installed};

/// A major version of Spring Boot.
#[derive(Clone, Copy, Debug)]
pub enum SpringBoot {
    /// The version of `tests/clients/java/spring-boot-3.xml`.
    V3,
    /// The version of `tests/clients/java/pom.xml`.
    V4,
}

impl SpringBoot {
    /// All versions.
    pub const ALL: [Self; 2] = [Self::V3, Self::V4];

    /// The folder with its libraries.
    pub fn libraries(self) -> String {
        let (variable, default) = match self {
            Self::V3 => (
                "SIZEGATE_TEST_SPRING_BOOT_3",
                "target/test-spring-boot-3/libraries",
            ),
            Self::V4 => ("SIZEGATE_TEST_SPRING_BOOT_4", "target/test-java/libraries"),
        };
        installed(variable, default)
    }

    /// Compiles a source file with these libraries, and runs it.
    pub fn run(self, source: &Path) -> Running {
        let libraries = format!("{}/*", self.libraries());
        let source = source.display().to_string();
        // The program runs for seconds, so a fast start matters most.
        Running::start(
            "java",
            &["-XX:TieredStopAtLevel=1", "-cp", &libraries, &source],
        )
    }
}
