//! The histograms of message sizes in `/metrics`.

use std::collections::HashMap;
use std::sync::Arc;

use gate::Histogram;
use prometheus::Error;
use prometheus::core::{Collector, Desc};
use prometheus::proto::{Bucket, LabelPair, Metric, MetricFamily, MetricType};

use crate::services::traffic::SizeHistogram;

impl SizeHistogram {
    /// The histogram in the types of the `prometheus` crate, with cumulative buckets.
    fn histogram(&self) -> prometheus::proto::Histogram {
        let mut cumulative = 0;
        let mut buckets = Vec::new();
        let counts = self.counts();
        for (at, count) in counts.into_iter().enumerate() {
            cumulative += count;
            // Every second bound is enough for Prometheus.
            let bound = Histogram::BOUNDS.get(at).filter(|_| at & 1 == 0);
            if let Some(&bound) = bound {
                let mut bucket = Bucket::default();
                bucket.set_upper_bound(bound as f64);
                bucket.set_cumulative_count(cumulative);
                buckets.push(bucket);
            }
        }
        let mut histogram = prometheus::proto::Histogram::default();
        histogram.set_bucket(buckets);
        histogram.set_sample_count(cumulative);
        histogram.set_sample_sum(self.sum() as f64);
        histogram
    }
}

/// The histograms for all sets of label values.
#[derive(Clone, Debug)]
pub(super) struct SizeHistograms {
    desc: Desc,
    /// Each with its labels.
    series: Vec<(Vec<LabelPair>, Arc<SizeHistogram>)>,
}

impl SizeHistograms {
    /// Without any series yet.
    pub(super) fn new() -> Result<Self, Error> {
        let (name, help) = ("sizegate_message_size_bytes", "Sizes of all messages.");
        let labels = vec!["protocol".to_owned(), "direction".to_owned()];
        Ok(Self {
            desc: Desc::new(name.to_owned(), help.to_owned(), labels, HashMap::new())?,
            series: Vec::new(),
        })
    }

    /// Adds a series with these label values.
    pub(super) fn series(&mut self, protocol: &str, direction: &str) -> Arc<SizeHistogram> {
        // The registry expects the labels of a series to be sorted.
        let labels = [("direction", direction), ("protocol", protocol)].map(|(name, value)| {
            let mut pair = LabelPair::default();
            pair.set_name(name.to_owned());
            pair.set_value(value.to_owned());
            pair
        });
        let sizes = Arc::new(SizeHistogram::default());
        self.series.push((labels.into(), Arc::clone(&sizes)));
        sizes
    }
}

impl Collector for SizeHistograms {
    fn desc(&self) -> Vec<&Desc> {
        vec![&self.desc]
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let metrics = self.series.iter().map(|(labels, sizes)| {
            let mut metric = Metric::from_label(labels.clone());
            metric.set_histogram(sizes.histogram());
            metric
        });
        let mut family = MetricFamily::default();
        family.set_name(self.desc.fq_name.clone());
        family.set_help(self.desc.help.clone());
        family.set_field_type(MetricType::HISTOGRAM);
        family.set_metric(metrics.collect());
        vec![family]
    }
}
