//! Reads the names and expiry time of X.509 certificates. Does not validate them.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

/// Returns the DNS names and URIs in a certificate's subject alternative names.
#[must_use]
pub fn names(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok(certificate) = Certificate::from_der(certificate) else {
        return Vec::new();
    };
    let Ok(Some((_, SubjectAltName(names)))) = certificate.tbs_certificate.get() else {
        return Vec::new();
    };
    let names = names.into_iter().filter_map(|name| match name {
        GeneralName::DnsName(name) | GeneralName::UniformResourceIdentifier(name) => {
            Some(name.to_string())
        }
        _ => None,
    });
    names.collect()
}

/// Returns the seconds until the first certificate in `pem` expires: negative if it has expired, `None` if there is
/// none.
#[must_use]
pub fn seconds_left(pem: &[u8]) -> Option<i64> {
    let first = CertificateDer::pem_slice_iter(pem).next()?.ok()?;
    let certificate = Certificate::from_der(&first).ok()?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).ok()?;
    let until = certificate.tbs_certificate.validity.not_after;
    let seconds = |time: Duration| i64::try_from(time.as_secs()).ok();
    Some(seconds(until.to_unix_duration())? - seconds(now)?)
}
