//! The forms in `facts.json` of the types that other packages define.

use std::collections::BTreeMap;

use record::Nanos;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use storefile::Settings;

pub(crate) fn masked_settings<S: Serializer>(settings: &Settings, to: S) -> Result<S::Ok, S::Error> {
    edges::secrets::mask_settings(settings.clone()).serialize(to)
}

/// What the checks need of the statistics of a load. A simulated run has no `load.json`.
pub(crate) mod totals {
    use record::{Counts, Load, LoadVerdict};

    use super::{Deserialize, Deserializer, Serialize, Serializer};

    #[derive(Serialize, Deserialize)]
    struct Form {
        counts: Counts,
        integrity_errors: u64,
        measurement: LoadVerdict,
    }

    pub(crate) fn serialize<S: Serializer>(load: &Load, to: S) -> Result<S::Ok, S::Error> {
        let form = Form {
            counts: load.counts,
            integrity_errors: load.integrity_errors,
            measurement: load.verdict.clone(),
        };
        form.serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Load, D::Error> {
        let form = Form::deserialize(from)?;
        Ok(Load {
            counts: form.counts,
            integrity_errors: form.integrity_errors,
            verdict: form.measurement,
            ..Load::default()
        })
    }
}

/// A histogram, as the count of each bucket by its highest value.
pub(crate) mod latencies {
    use record::percentiles::{Latencies, growing};
    use serde::de::Error as _;

    use super::{BTreeMap, Deserialize, Deserializer, Nanos, Serialize, Serializer};

    #[derive(Serialize, Deserialize)]
    struct Form {
        min: Nanos,
        max: Nanos,
        sum: u128,
        counts: BTreeMap<Nanos, u64>,
    }

    pub(crate) fn serialize<S: Serializer>(latencies: &Latencies, to: S) -> Result<S::Ok, S::Error> {
        let (histogram, min, max, sum) = latencies.parts();
        let counts = histogram
            .iter_recorded()
            .map(|bucket| (bucket.value_iterated_to(), bucket.count_at_value()))
            .collect();
        Form { min, max, sum, counts }.serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Latencies, D::Error> {
        let (form, mut histogram) = (Form::deserialize(from)?, growing());
        for (value, count) in form.counts {
            histogram.record_n(value, count).map_err(D::Error::custom)?;
        }
        Latencies::from_parts(histogram, form.min, form.max, form.sum)
            .ok_or_else(|| D::Error::custom("the response times contradict their sum"))
    }
}
