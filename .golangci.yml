version: "2"

run:
  allow-serial-runners: true # waits for the linter of another clone, where it would fail

# layout_test.go checks imports. A linter that is added here needs its line in tools/linters.
linters:
  default: none
  enable:
    - bodyclose
    - copyloopvar
    - errcheck
    - errorlint
    - forbidigo
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - staticcheck
    - unconvert
    - unused
  settings:
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^fmt\.Print
          pkg: ^fmt$
          msg: only the programs under cmd print; log with slog or return the text
        - pattern: ^time\.Sleep$
          pkg: ^time$
          msg: wait for a condition, a channel or a timer that can be stopped
        - pattern: ^testing\.\w+\.Skip(f|Now)?$
          msg: use skip.OutsideCI, or say in a nolint comment where CI runs the test
    nolintlint:
      require-explanation: true
      require-specific: true
    staticcheck:
      checks: ["all", "-ST1000", "-ST1020", "-ST1021", "-ST1022", "-QF*"]
  exclusions:
    generated: strict
    rules:
      - path: ^cmd/
        text: only the programs under cmd print
        linters: [forbidigo]
      - path: (_test\.go|^actors/testnet/.*)$ # the network of tests, in virtual time
        text: only the programs under cmd print|wait for a condition
        linters: [forbidigo]
      # Answers read from a raw connection: closing the connection is all there is.
      - path: ^gateway/wsconn/.*_test\.go$
        linters: [bodyclose]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
