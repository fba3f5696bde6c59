//! Explains why a rule for `vhost:/` applies to an MQTT client that the log and `top` show with another vhost.

use policy::Limits;

/// The sentence for a client with these limits and this shown vhost; none if the rules see that vhost too.
pub(crate) fn about_server_name(limits: &Limits, shown_vhost: Option<&str>) -> Option<String> {
    let name = shown_vhost.filter(|name| *name != "/" && limits.vhost_label() == "/")?;
    Some(format!(
        "MQTT clients with the server name {name} count as vhost:/, because no size rule or group names vhost:{name}."
    ))
}
