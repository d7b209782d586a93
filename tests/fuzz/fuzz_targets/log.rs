#![no_main]

shardlab_fuzz::target!(log);
