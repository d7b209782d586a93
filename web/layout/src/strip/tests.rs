//! Tests of the strip's samples and curves.

use super::*;

const SCALE: TimeScale = TimeScale { start: 0.0, end: 30e6, width: 1_200.0 };

/// Thirty seconds of 200 requests a second, in buckets of 250 ms.
fn traffic(completed: impl Fn(u64) -> u64) -> Vec<Bucket> {
    let bucket = |index: u64| Bucket {
        from: Time(index * 250_000),
        until: Time((index + 1) * 250_000),
        offered: Some(50),
        completed: completed(index),
        failed: 0,
        p99: (completed(index) > 0).then_some(Duration::millis(30)),
        ..Bucket::default()
    };
    (0..120).map(bucket).collect()
}

fn outage_at_ten_seconds() -> Vec<Sample> {
    samples(&traffic(|index| if (40..44).contains(&index) { 0 } else { 50 }), SCALE)
}

#[test]
fn an_outage_of_one_second_reaches_the_baseline_and_never_precedes_its_cause() {
    let samples = outage_at_ten_seconds();
    let readout = |time| Measure::Throughput.readout(sample_at(&samples, time));
    assert_eq!([0, 10_000_000, 11_000_000].map(readout), ["–", "200/s", "0/s"]);
    let row = plot(Measure::Throughput, &[&samples], 0, SCALE);
    assert!(row.curves[0].line.contains("L400 0L"));
    assert!(row.curves[0].line.contains("L420 100L430 100L440 100L"));
    assert_eq!(row.offered_end, Some(Point { x: 1_200.0, y: 0.0 }));
    assert!(row.offered.contains("L440 0L"));
    assert!(sample_at(&samples, 11_000_000).is_some_and(|sample| sample.is_behind));
}

#[test]
fn a_backlog_that_is_worked_off_is_slow_and_catching_up() {
    let mut buckets = traffic(|index| if index == 60 { 100 } else { 50 });
    buckets[60].p99 = Some(Duration::millis(400));
    let samples = samples(&buckets, SCALE);
    let state = |sample: Sample| [sample.is_catching_up, is_slow(sample, &samples)];
    assert_eq!([state(samples[59]), state(samples[60])], [[false; 2], [true; 2]]);
}

#[test]
fn saturation_degrades_latency_but_a_slower_quorum_does_not() {
    let mut buckets = traffic(|_| 50);
    for (index, bucket) in buckets.iter_mut().enumerate() {
        bucket.p99 = Some(Duration::millis(if index < 60 { 6 } else { 60 }));
        bucket.is_saturated = index >= 100;
    }
    let samples = samples(&buckets, SCALE);
    assert_eq!([90, 110].map(|index| is_degraded(samples[index], &samples)), [false, true]);
}

#[test]
fn a_blocked_closed_loop_is_alarming_between_its_timeouts() {
    let mut buckets = traffic(|index| if index < 40 { 3 } else { 0 });
    for bucket in &mut buckets {
        bucket.offered = None;
    }
    buckets[44].failed = 1;
    let samples = samples(&buckets, SCALE);
    let alarms = [39, 47, 100].map(|index| Measure::Throughput.is_alarming(samples[index]));
    assert_eq!(alarms, [false, true, false]);
}

#[test]
fn the_set_up_does_not_dilute_the_first_rate() {
    let mut buckets = traffic(|index| if index == 0 { 0 } else { 50 });
    buckets[0].offered = Some(1);
    assert_eq!(Measure::Throughput.readout(Some(samples(&buckets, SCALE)[1])), "200/s");
}

#[test]
fn the_readout_follows_the_curve_between_samples() {
    let sample = sample_at(&outage_at_ten_seconds(), 11_125_000);
    assert_eq!(Measure::Throughput.readout(sample), "50/s");
    assert_eq!(Measure::Latency.readout(sample), "30 ms");
}

#[test]
fn an_early_spike_sets_the_scale_only_if_an_action_may_have_caused_it() {
    let mut buckets = traffic(|index| if index == 0 { 0 } else { 50 });
    buckets[1].p99 = Some(Duration::millis(400));
    for (first_action, top) in [(Time::NEVER, "30 ms"), (Time(100_000), "400 ms")] {
        let mut samples = samples(&buckets, SCALE);
        mark_start_up(&mut samples, first_action);
        let row = plot(Measure::Latency, &[&samples], 0, SCALE);
        assert_eq!(row.top_label.as_deref(), Some(top));
        assert!(!row.curves[0].line.contains('-'), "the curve leaves its row");
    }
}

#[test]
fn latency_has_a_gap_while_nothing_completes() {
    let row = plot(Measure::Latency, &[&outage_at_ten_seconds()], 0, SCALE);
    assert_eq!(row.curves[0].line.matches('M').count(), 2);
    assert_eq!((row.top_label.as_deref(), row.offered.as_str()), (Some("30 ms"), ""));
}

#[test]
fn noise_is_damped_and_raises_no_alarm() {
    let samples = samples(&traffic(|index| 35 + index % 2 * 30), SCALE);
    let is_calm = |sample: &Sample| (sample.completed - 200.0).abs() < 21.0 && !sample.is_behind;
    assert!(samples[2..].iter().all(is_calm));
}

#[test]
fn a_bucket_that_has_just_begun_is_no_dip() {
    let mut buckets = traffic(|index| if index < 119 { 50 } else { 0 });
    buckets[119].until = Time(buckets[119].from.0 + 100);
    assert!(samples(&buckets, SCALE)[119].completed > 199.0);
}

#[test]
fn clusters_share_a_scale_that_ignores_what_has_scrolled_away() {
    let slow = samples(&traffic(|index| if index == 0 { 9_000 } else { 25 }), SCALE);
    let fast = samples(&traffic(|_| 100), SCALE);
    let row = plot(Measure::Throughput, &[&slow, &fast], 0, TimeScale { start: 5e6, ..SCALE });
    assert_eq!(row.top_label.as_deref(), Some("400/s"));
    assert!(row.curves[0].line.starts_with("M0 75L"));
    assert!(row.curves[1].line.starts_with("M0 0L"));
}

#[test]
fn a_workload_that_has_ended_is_not_alarming() {
    let mut buckets = traffic(|index| if index < 40 { 50 } else { 0 });
    for bucket in &mut buckets[40..] {
        bucket.offered = Some(0);
    }
    buckets[44].failed = 1;
    assert!(!Measure::Throughput.is_alarming(samples(&buckets, SCALE)[47]));
}
