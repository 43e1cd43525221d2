# The gate of `make check`. Anything not listed is off; a //nolint names its linter and its reason.
# Who may import what is held by internal/testbed/tidy.
version: "2"

run:
  tests: true

linters:
  default: none
  enable:
    - bidichk
    - errcheck
    - errorlint
    - forbidigo
    - funlen
    - godot
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
    - usetesting

  settings:
    errorlint:
      errorf: true

    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$
          msg: clocks are read and waited for through internal/base/clock
        - pattern: ^fmt\.Print(|f|ln)$
          msg: write to the writer that was handed in, or log
        - pattern: ^(print|println)$
          msg: write to the writer that was handed in, or log
        - pattern: ^rand\.(Int|IntN|Int32|Int32N|Int64|Int64N|Uint32|Uint32N|Uint64|Uint64N|UintN|N|Float32|Float64|Perm|Shuffle|NormFloat64|ExpFloat64)$
          pkg: ^math/rand(/v2)?$
          msg: use a seeded generator that was handed in

    funlen:
      lines: 80
      statements: 60
      ignore-comments: true

    nolintlint:
      require-explanation: true
      require-specific: true

    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: context-as-argument

    staticcheck:
      checks:
        - all
        - -ST1000 # package comments: internal/testbed/tidy says more
        - -QF1001 # De Morgan's law is a matter of taste, and NaN is not

  exclusions:
    generated: strict
    presets:
      - std-error-handling
    rules:
      # Tests tell stories at length, watch real processes, and may wait for them.
      - path: _test\.go$
        linters: [funlen, forbidigo]
      # Examples are written as users write programs, without internal packages.
      - path: ^examples/
        linters: [forbidigo]
      # The owners of real clocks. Real faults take real time.
      - path: ^(internal/base/clock|internal/lab/failover|internal/lab/localcluster|internal/testbed/require|internal/testbed/redisproc|internal/lab/faultnet|internal/lab/faultfs|internal/lab/powercut|cmd|client|test|bench)/
        linters: [forbidigo]
        text: clocks are read

formatters:
  enable:
    - gofumpt
    - goimports
  settings:
    gofumpt:
      module-path: github.com/katakv/katakv
    goimports:
      local-prefixes:
        - github.com/katakv/katakv
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
