//! The offsets of one time zone, also in the form that the cron library needs.

use chrono::{
    DateTime, FixedOffset, MappedLocalTime, NaiveDate, NaiveDateTime, NaiveTime, Offset, TimeZone,
    Utc,
};
use chrono_tz::{OffsetComponents, OffsetName, Tz};
use jiff::Timestamp;
use jiff::tz::AmbiguousOffset;

/// The legacy tables end in 2099. Later years use the rules of an equal year before that.
const TABLE_END_SECONDS: i64 = 4_070_908_800;
/// The calendar repeats after 28 years, except across most centuries.
const CYCLE_SECONDS: i64 = (28 * 365 + 7) * 86_400;
/// The calendar repeats exactly after 400 years.
const ERA_SECONDS: i64 = 146_097 * 86_400;

/// The rules of a time zone.
#[derive(Clone, Debug)]
pub enum Zone {
    /// A zone of semantics versions 1 to 5.
    Legacy(Tz),
    /// A zone from a TZif file.
    Rules(jiff::tz::TimeZone),
}

/// The local time of a zone at some instant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalOffset {
    /// The offset from UTC.
    pub seconds: i32,
    /// The part of it that is due to daylight saving time.
    pub daylight_seconds: i64,
    /// The abbreviation, if the zone has one.
    pub abbreviation: String,
}

/// Returns an instant within the range of `jiff` that has the same offsets.
fn timestamp(seconds: i64) -> Timestamp {
    let later = (seconds - 2 * ERA_SECONDS).max(0);
    Timestamp::from_second(seconds - later + later % ERA_SECONDS).unwrap_or(Timestamp::MIN)
}

impl Zone {
    /// The zone without an offset.
    pub const UTC: Zone = Zone::Legacy(Tz::UTC);

    /// Returns the name under which the zone was found.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Zone::Legacy(zone) => zone.name(),
            Zone::Rules(zone) => zone.iana_name().unwrap_or_default(),
        }
    }

    /// Returns the offset at a Unix time.
    #[must_use]
    pub fn offset_at(&self, mut seconds: i64) -> LocalOffset {
        match self {
            Zone::Legacy(zone) => {
                if seconds > TABLE_END_SECONDS {
                    seconds = TABLE_END_SECONDS - CYCLE_SECONDS
                        + (seconds - TABLE_END_SECONDS) % CYCLE_SECONDS;
                }
                let time = DateTime::from_timestamp(seconds, 0).unwrap_or(DateTime::<Utc>::MIN_UTC);
                let offset = zone.offset_from_utc_datetime(&time.naive_utc());
                LocalOffset {
                    seconds: offset.fix().local_minus_utc(),
                    daylight_seconds: offset.dst_offset().num_seconds(),
                    abbreviation: offset.abbreviation().unwrap_or_default().to_owned(),
                }
            }
            Zone::Rules(zone) => {
                let time = timestamp(seconds.max(-20 * ERA_SECONDS));
                let local = zone.to_offset_info(time);
                // TZif has only a flag. Some builds of the database set it in the Irish winter.
                let mut earlier =
                    zone.preceding(time)
                        .take(if local.dst().is_dst() { 4 } else { 0 });
                let standard = earlier.find(|change| change.dst().is_std());
                let standard = standard.map_or(local.offset(), |change| change.offset());
                LocalOffset {
                    seconds: local.offset().seconds(),
                    daylight_seconds: (local.offset().seconds() - standard.seconds()).into(),
                    abbreviation: local.abbreviation().to_owned(),
                }
            }
        }
    }

    fn with_offset(&self, seconds: i32) -> ZoneOffset {
        ZoneOffset(
            self.clone(),
            FixedOffset::east_opt(seconds).unwrap_or(Utc.fix()),
        )
    }
}

/// An offset that remembers its zone.
#[derive(Clone, Debug)]
pub struct ZoneOffset(Zone, FixedOffset);

impl Offset for ZoneOffset {
    fn fix(&self) -> FixedOffset {
        self.1
    }
}

impl TimeZone for Zone {
    type Offset = ZoneOffset;

    fn from_offset(offset: &ZoneOffset) -> Zone {
        offset.0.clone()
    }

    fn offset_from_local_date(&self, local: &NaiveDate) -> MappedLocalTime<ZoneOffset> {
        self.offset_from_local_datetime(&local.and_time(NaiveTime::MIN))
    }

    fn offset_from_local_datetime(&self, local: &NaiveDateTime) -> MappedLocalTime<ZoneOffset> {
        let seconds = match self {
            Zone::Legacy(zone) => zone
                .offset_from_local_datetime(local)
                .map(|it| it.fix().local_minus_utc()),
            Zone::Rules(zone) => {
                let local =
                    jiff::tz::Offset::UTC.to_datetime(timestamp(local.and_utc().timestamp()));
                match zone.to_ambiguous_timestamp(local).offset() {
                    AmbiguousOffset::Unambiguous { offset } => {
                        MappedLocalTime::Single(offset.seconds())
                    }
                    AmbiguousOffset::Fold { before, after } => {
                        MappedLocalTime::Ambiguous(before.seconds(), after.seconds())
                    }
                    AmbiguousOffset::Gap { .. } => MappedLocalTime::None,
                }
            }
        };
        seconds.map(|seconds| self.with_offset(seconds))
    }

    fn offset_from_utc_date(&self, utc: &NaiveDate) -> ZoneOffset {
        self.offset_from_utc_datetime(&utc.and_time(NaiveTime::MIN))
    }

    fn offset_from_utc_datetime(&self, utc: &NaiveDateTime) -> ZoneOffset {
        self.with_offset(match self {
            Zone::Legacy(zone) => zone.offset_from_utc_datetime(utc).fix().local_minus_utc(),
            Zone::Rules(zone) => zone
                .to_offset(timestamp(utc.and_utc().timestamp()))
                .seconds(),
        })
    }
}
