version: "2"

run:
  allow-serial-runners: true # waits for the linter of another clone, where it would fail
  build-tags: [integration, long]

linters:
  default: none
  enable:
    - bodyclose
    - copyloopvar
    - depguard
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
    depguard:
      rules:
        # test/repo checks that imports between the top-level folders point down. These rules are stricter.
        sdk:
          files: ["${base-path}/client/**", "!$test"]
          list-mode: lax
          deny: &project [{pkg: rollcall/, desc: this code must not depend on a node's}]
          allow: [rollcall/presence, rollcall/messages, rollcall/internal, rollcall/actors/trouter, rollcall/client/connstate]
        # Connectors and the agent reach a node only through the public API and the Go SDK.
        connectors:
          files: ["${base-path}/connectors/**", "!${base-path}/connectors/*/*test/**", "!$test"]
          list-mode: lax
          deny: *project
          allow: [rollcall/presence, rollcall/messages, rollcall/internal, rollcall/client, rollcall/connectors]
        rules:
          files: ["${base-path}/{actors/trouter,persistence/replication/protocol}/**", "!$test"]
          list-mode: lax
          deny: *project
          allow: [rollcall/presence, rollcall/internal/limit]
        # The rules do no I/O and take no locks. forbidigo keeps them from reading the clock.
        pure:
          files: ["${base-path}/{presence,internal/limit,actors/trouter,actors/numbering,actors/online,actors/owed,actors/groupcount,persistence/replication/protocol,node/health,node/serving,node/spread,connectors/agent/rules,connectors/classify,connectors/sip/subscriber}/**", "!$test"]
          list-mode: lax
          allow: [net/netip, net/url]
          deny: [{pkg: net}, {pkg: os}, {pkg: sync}, {pkg: syscall}]
        # Each large dependency is confined to the folders that are about it.
        badger:
          files: [$all, "!${base-path}/persistence/**", "!$test"]
          deny: [{pkg: github.com/dgraph-io}]
        memberlist:
          files: [$all, "!${base-path}/cluster/**", "!${base-path}/test/nodetest/**", "!$test"]
          deny: [{pkg: github.com/hashicorp/memberlist}]
        protoactor:
          files: [$all, "!${base-path}/{actors,cluster,cmd}/**", "!$test"]
          deny: [{pkg: github.com/asynkron/protoactor-go}]
        http:
          files: [$all, "!${base-path}/{gateway,node,connectors,internal/outbound,client,web,load,cmd,test}/**", "!$test"]
          deny: [{pkg: net/http}]
        command-line:
          files: [$all, "!${base-path}/{cmd,test/nodetest,test/surface}/**", "!$test"]
          deny: [{pkg: github.com/alecthomas/kong}, {pkg: github.com/charmbracelet}]
        yaml:
          files: [$all, "!${base-path}/{cmd,load/scenario}/**", "!$test"]
          deny: [{pkg: go.yaml.in/yaml}]
        tracing:
          files: [$all, "!${base-path}/{internal/tracing,cmd/serve}/**", "!$test"]
          deny: [{pkg: go.opentelemetry.io}]
        histograms:
          files: [$all, "!${base-path}/load/measure/**", "!$test"]
          deny: [{pkg: github.com/HdrHistogram}]
        json:
          files: [$all, "!${base-path}/gateway/lenientjson/**", "!$test"]
          deny: [{pkg: encoding/json/jsontext}]
        websocket-server:
          files: [$all, "!${base-path}/gateway/wsconn/**", "!$test"]
          deny: [{pkg: github.com/gobwas}]
        websocket-client:
          files: [$all, "!${base-path}/client/**", "!$test"]
          deny: [{pkg: github.com/coder/websocket}]
        oidc:
          files: [$all, "!${base-path}/gateway/signin/**", "!$test"]
          deny: [{pkg: github.com/coreos/go-oidc}]
        desktop:
          files: [$all, "!${base-path}/connectors/agent/{sense,desktoptest}/**", "!$test"]
          deny: [{pkg: github.com/godbus}, {pkg: github.com/jezek/xgb}, {pkg: github.com/jfreymuth/pulse}, {pkg: github.com/ebitengine/purego}]
        acme:
          files: [$all, "!${base-path}/node/autotls/**", "!$test"]
          deny: [{pkg: github.com/mholt/acmez}]
        ldap:
          files: [$all, "!${base-path}/directory/ldapsync/**", "!$test"]
          deny: [{pkg: github.com/go-ldap}]
        recurrence-rules:
          files: [$all, "!${base-path}/connectors/ical/**", "!$test"]
          deny: [{pkg: github.com/teambition/rrule-go}]
        caldav:
          files: [$all, "!${base-path}/connectors/caldav/**", "!$test"]
          deny: [{pkg: github.com/emersion}]
        sip:
          files: [$all, "!${base-path}/connectors/sip/exchange*.go", "!$test"]
          deny: [{pkg: github.com/emiago/sipgo}, {pkg: github.com/icholy/digest}]
        age:
          files: [$all, "!${base-path}/cmd/node/backups/file_*.go", "!$test"]
          deny: [{pkg: filippo.io/age}]
        jose:
          files: [$all, "!${base-path}/gateway/auth/**", "!${base-path}/internal/ownkeys/**", "!$test"]
          deny: [{pkg: github.com/go-jose}]
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^fmt\.Print
          pkg: ^fmt$
          msg: only the programs under cmd print; log with slog or return the text
        - pattern: ^time\.Sleep$
          pkg: ^time$
          msg: wait for a condition, a channel or a timer that can be stopped
        - pattern: ^time\.(Now|Since|Until|After|AfterFunc|Tick|NewTimer|NewTicker)$
          pkg: ^time$
          msg: a pure package gets the time as an argument
        - pattern: ^os\.Rename$
          pkg: ^os$
          msg: replace a file with package files
        - pattern: ^testing\.\w+\.Skip(f|Now)?$
          msg: use testkit.LeaveOut, or say in a nolint comment where CI runs the test
    nolintlint:
      require-explanation: true
      require-specific: true
    staticcheck:
      checks: ["all", "-ST1000", "-ST1020", "-ST1021", "-ST1022", "-QF*"]
  exclusions:
    generated: strict
    rules:
      - path-except: ^(presence|internal/limit|actors/(trouter|numbering|online|owed|groupcount)|persistence/replication/protocol|node/serving|node/spread|client/connstate)/
        text: a pure package
        linters: [forbidigo]
      - path: _test\.go$
        text: a pure package
        linters: [forbidigo]
      - path: (^cmd/|licenses/|typecheck/)
        text: only the programs under cmd print
        linters: [forbidigo]
      - path: _test\.go$|/actortest/
        text: only the programs under cmd print|wait for a condition
        linters: [forbidigo]
      # These move a file or a folder to a free name.
      - path: _test\.go$|^(internal/files/|connectors/agent/(log|program\w*)|cmd/loadtest/commands/sizing|load/target/scratch)
        text: replace a file with package files
        linters: [forbidigo]
      # Operators have X25519 keys, and their backups stay encrypted for them.
      - text: X25519 (keys|recipients).* not post-quantum
        linters: [staticcheck]
      # kong reads every occurrence of a tag.
      - path: ^cmd/
        text: duplicate struct tag "example"
        linters: [staticcheck]
      # Answers read from a raw connection: closing the connection is all there is.
      - path: ^gateway/wsconn/.*_test\.go$
        linters: [bodyclose]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
