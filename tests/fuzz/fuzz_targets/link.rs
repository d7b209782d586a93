#![no_main]

shardlab_fuzz::target!(link);
