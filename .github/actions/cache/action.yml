name: Cache
description: Caches compiled dependencies and the tools that `cargo xtask` installs.

runs:
  using: composite
  steps:
    - uses: Swatinem/rust-cache@v2
    - uses: actions/cache@v6
      with:
        path: ~/.cache/shardlab
        key: tools-${{ runner.os }}-${{ runner.arch }}-${{ hashFiles('Cargo.lock', 'xtask/src/tools.rs', 'web/editor/package-lock.json') }}
