# For tools/generate. It runs offline: both plugins are built into bin/ from tools/go.mod.
version: v2
plugins:
  - local: bin/protoc-gen-go
    out: messages
    opt: paths=source_relative
  - local: bin/protoc-gen-go-vtproto
    out: messages
    opt:
      - paths=source_relative
      - features=marshal+unmarshal+size
