//! `klamm cluster balance`, which is part of the Cargo feature `balancer`.

#[cfg(feature = "balancer")]
pub(super) use klamm_cli_balancer::Balance;

/// Accepts any arguments, and names the missing feature.
#[cfg(not(feature = "balancer"))]
#[derive(Debug, clap::Args)]
pub(super) struct Balance {
    #[arg(hide = true, allow_hyphen_values = true)]
    _arguments: Vec<String>,
}

#[cfg(not(feature = "balancer"))]
impl Balance {
    pub(super) fn run(
        &self,
        _: &crate::context::Context,
        _: &crate::connection::ClusterOptions,
    ) -> crate::exit::Outcome {
        use crate::exit::{Exit, Failure};
        Err(Failure::new(
            Exit::Usage,
            "cannot balance the cluster",
            "this binary was built without the balancer",
        )
        .next("build it with the Cargo feature `balancer`"))
    }
}
