use shardlab::LABS;
use shardlab::scenario::parse;

#[test]
fn what_takes_hours_is_refused_before_it_runs_and_the_place_is_marked() {
    for (text, marked) in [
        (
            "place a: maglev, 1000 nodes, 5000011 slots\nload 10 keys \"u{n}\"\nend 60s\n\
             every 5ms from 1s until 40s weight n1 2",
            "every 5ms from 1s until 40s weight n1 2",
        ),
        (
            "place a: rendezvous, 1000 nodes\nload 1000000 keys \"u{n}\"\nend 60s\n\
             every 1s from 1s until 40s join n2000",
            "every 1s from 1s until 40s join n2000",
        ),
        (
            "ring 8 nodes, 64 vnodes, 4 replicas\nload 1000000 keys \"u{n}\"\nend 60s\n\
             every 1s from 1s until 9s restart n1",
            "every 1s from 1s until 9s restart n1",
        ),
    ] {
        let (scenario, problems) = parse(LABS, text);
        assert_eq!(problems.len(), 1, "{problems:?}");
        let problem = &problems[0];
        assert_eq!(&text[problem.start as usize..problem.end as usize], marked);
        assert!(!problem.mild && problem.message.contains("5,000,000,000"), "{problem:?}");
        assert!(scenario.statements.is_empty());
    }
    let text = "place a: multiprobe, 9 nodes, 1000 probes\nplace b: multiprobe, 9 nodes, 1000 probes\n\
                load 1000000 keys \"u{n}\"";
    let (scenario, problems) = parse(LABS, text);
    assert!(scenario.loads.is_empty() && problems.len() == 1, "{problems:?}");
}

#[test]
fn what_is_much_but_not_too_much_runs() {
    for text in [
        "place a: rendezvous, 1000 nodes\nload 1000000 keys \"u{n}\"\nat 1s weight n1 2\nat 2s weight n2 3",
        "place a: maglev, 1000 nodes, 5000011 slots\nload 10 keys \"u{n}\"\nevery 10ms from 1s until 1200ms weight n1 2",
        "ring 8 nodes, 64 vnodes, 4 copies\nload 1000000 keys \"u{n}\"",
        "ring 8 nodes, 64 vnodes, 3 replicas\nload 1000000 keys \"u{n}\"\nat 2s restart n1\nat 3s leave n2",
    ] {
        assert_eq!(parse(LABS, text).1, [], "{text}");
    }
}

#[test]
fn what_is_repeated_too_often_is_told() {
    let (_, problems) = parse(LABS, "ring 3 nodes\nend 60s\nevery 1ms from 1s until 60s say \"x\"");
    assert!(problems.len() == 1 && problems[0].mild, "{problems:?}");
    assert!(problems[0].message.contains("59001 times"), "{problems:?}");
}
