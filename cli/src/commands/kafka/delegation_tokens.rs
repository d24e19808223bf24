//! `kafka-delegation-tokens`.

use std::path::PathBuf;

use clap::Args;
use klamm_client::admin::{ApiError, DelegationToken, NewToken};
use klamm_core::security::Principal;
use klamm_core::security::delegation::{password_of, signature_of};
use klamm_wire::Secret;

use super::{KafkaServer, exactly_one};
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;
use crate::when::show_time;

const FAILED: &str = "Error while executing delegation token command";

/// Makes, renews, ends and shows delegation tokens, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaDelegationTokens {
    /// Brokers to connect to
    #[arg(long, value_name = "HOST:PORT,...")]
    bootstrap_server: String,
    /// A client properties file with the requester's credentials
    #[arg(long, value_name = "FILE")]
    command_config: PathBuf,
    /// Create a delegation token
    #[arg(long, requires = "max_life_time_period")]
    create: bool,
    /// Renew a delegation token
    #[arg(long, requires = "hmac", requires = "renew_time_period")]
    renew: bool,
    /// Expire a delegation token
    #[arg(long, requires = "hmac", requires = "expiry_time_period")]
    expire: bool,
    /// Describe delegation tokens
    #[arg(long)]
    describe: bool,
    /// The owner of the new token, or of the tokens to describe
    #[arg(long, value_name = "TYPE:NAME", value_parser = principal, conflicts_with_all = ["renew", "expire"])]
    owner_principal: Vec<Principal>,
    /// A principal that may renew the token, in addition to its owner
    #[arg(long, value_name = "TYPE:NAME", value_parser = principal, conflicts_with_all = ["renew", "expire"])]
    renewer_principal: Vec<Principal>,
    /// Maximum lifetime in milliseconds; -1 for the cluster's maximum
    #[arg(long, value_name = "MS", allow_negative_numbers = true, requires = "create")]
    max_life_time_period: Option<i64>,
    /// Renewal period in milliseconds from now; -1 for the cluster's default
    #[arg(long, value_name = "MS", allow_negative_numbers = true, requires = "renew")]
    renew_time_period: Option<i64>,
    /// Time until expiry in milliseconds; -1 to expire immediately
    #[arg(long, value_name = "MS", allow_negative_numbers = true, requires = "expire")]
    expiry_time_period: Option<i64>,
    /// The token's HMAC
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["create", "describe"])]
    hmac: Option<String>,
}

fn principal(text: &str) -> Result<Principal, String> {
    Principal::parse(text.trim()).ok_or_else(|| "expected TYPE:NAME, such as User:alice".into())
}

impl KafkaDelegationTokens {
    /// Kafka: `DelegationTokenCommand`.
    pub(crate) fn run(self, _: &Context) -> Outcome {
        exactly_one(&[
            ("--create", self.create),
            ("--renew", self.renew),
            ("--expire", self.expire),
            ("--describe", self.describe),
        ])?;
        let server = KafkaServer {
            bootstrap_server: self.bootstrap_server.clone(),
            command_config: Some(self.command_config.clone()),
        };
        let mut admin = AdminSession::open(&server.options()?)?;
        if self.create {
            return self.create(&mut admin);
        }
        if self.describe {
            return self.describe(&mut admin);
        }
        let signature = self.signature()?;
        // What the flags say is there if they are required.
        let (ends_ms, what) = match self.renew_time_period {
            Some(ms) => (admin.renew_token(signature, ms)?, "renew"),
            None => (admin.expire_token(signature, self.expiry_time_period.unwrap_or(-1))?, "expire"),
        };
        let ends_ms = ends_ms.map_err(failure)?;
        print_line(&format!("Completed {what} operation. New expiry date : {}", minute(ends_ms)));
        Ok(())
    }

    fn create(&self, admin: &mut AdminSession) -> Outcome {
        let lifetime_ms = self.max_life_time_period.unwrap_or(-1);
        let renewers = self.renewer_principal.clone();
        let (names, owner) = (list(&renewers), self.owner_principal.first().cloned());
        print_line(&format!(
            "Calling create token operation with renewers :{names} , max-life-time-period :{lifetime_ms}"
        ));
        let tokens = admin.create_token(NewToken { owner, renewers, lifetime_ms })?.map_err(failure)?;
        for token in &tokens {
            print_line(&format!("Created delegation token with tokenId : {}", token.id));
        }
        print_tokens(&tokens);
        Ok(())
    }

    fn describe(&self, admin: &mut AdminSession) -> Outcome {
        let owners = Some(self.owner_principal.clone()).filter(|owners| !owners.is_empty());
        print_line(&match &owners {
            None => "Calling describe token operation for current user.".into(),
            Some(owners) => format!("Calling describe token operation for owners: {}", list(owners)),
        });
        let tokens = admin.describe_tokens(owners)?.map_err(failure)?;
        print_line(&format!("Total number of tokens : {}", tokens.len()));
        print_tokens(&tokens);
        Ok(())
    }

    fn signature(&self) -> Result<Secret, Failure> {
        let signature = self.hmac.as_deref().and_then(signature_of);
        signature.ok_or_else(|| Failure::new(Exit::Usage, "invalid --hmac", "it is not valid base64"))
    }
}

fn failure(error: ApiError) -> Failure {
    Failure::new(Exit::Failure, FAILED, error)
}

/// As Java prints a list.
fn list(principals: &[Principal]) -> String {
    let names: Vec<String> = principals.iter().map(ToString::to_string).collect();
    format!("[{}]", names.join(", "))
}

/// Without seconds, as Kafka's tool shows it; in UTC.
fn minute(ms: i64) -> String {
    show_time(ms).chars().take("2026-01-31T12:00".len()).collect()
}

fn print_tokens(tokens: &[DelegationToken]) {
    let line = |cells: [&str; 8]| {
        let [id, hmac, owner, requester, renewers, issued, expires, max] = cells;
        print_line(&format!(
            "\n{id:<15} {hmac:<30} {owner:<15} {requester:<15} {renewers:<25} {issued:<15} {expires:<15} {max:<15}"
        ));
    };
    line(["TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE"]);
    for token in tokens {
        let (owner, requester) = (token.owner.to_string(), token.requester.to_string());
        let times = [token.issued_ms, token.expires_ms, token.max_ms].map(minute);
        let (hmac, renewers) = (password_of(&token.signature), list(&token.renewers));
        line([&token.id, &hmac, &owner, &requester, &renewers, &times[0], &times[1], &times[2]]);
    }
}
