# Run through `make release`: deploy/release provides the variables, the manual pages and the completions.
version: 2
project_name: katakv

snapshot:
  version_template: "{{ .Env.VERSION }}"

builds:
  - main: ./cmd/katakv
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64]
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: [-w] # no DWARF; stack traces and profiles do not need it
    mod_timestamp: "{{ .Env.SOURCE_DATE_EPOCH }}"

archives:
  - formats: [tar.gz]
    wrap_in_directory: true
    builds_info: { owner: root, group: root, mode: 0755 }
    files:
      - { src: LICENSE, info: &text { owner: root, group: root, mode: 0644, mtime: "{{ .Env.SOURCE_DATE }}" } }
      - { src: README.md, info: *text }
      - { src: CHANGELOG.md, info: *text }
      - { src: "{{ .Env.GENERATED }}/man/*", dst: man, strip_parent: true, info: *text }
      - { src: "{{ .Env.GENERATED }}/katakv.*", dst: completions, strip_parent: true, info: *text }

nfpms:
  - formats: [deb]
    file_name_template: "{{ .ConventionalFileName }}"
    mtime: "{{ .Env.SOURCE_DATE }}"
    section: database
    priority: optional
    maintainer: '{{ envOrDefault "DEBFULLNAME" "KataKV" }} <{{ envOrDefault "DEBEMAIL" "katakv@localhost" }}>'
    description: |
      Sharded, replicated, durable key-value store
      KataKV speaks the Redis protocol and HTTP. A write is acknowledged
      once it is on the disks of a majority of its replicas.
    license: Apache-2.0
    dependencies: [adduser]
    recommends: [bash-completion, ca-certificates]
    scripts:
      postinstall: deploy/debian/postinst
      preremove: deploy/debian/prerm
      postremove: deploy/debian/postrm
    contents:
      - { src: deploy/katakv.service, dst: /lib/systemd/system/katakv.service, file_info: &readable { mode: 0644 } }
      - { src: deploy/katakv.yaml, dst: /etc/katakv/katakv.yaml, type: config|noreplace, file_info: *readable }
      - { src: LICENSE, dst: /usr/share/doc/katakv/copyright, file_info: *readable }
      - { src: CHANGELOG.md, dst: /usr/share/doc/katakv/CHANGELOG.md, file_info: *readable }
      - { src: deploy/monitoring/*, dst: /usr/share/doc/katakv/monitoring/, file_info: *readable }
      - { src: "{{ .Env.GENERATED }}/man/*", dst: /usr/share/man/man1/ }
      - { src: "{{ .Env.GENERATED }}/katakv.bash", dst: /usr/share/bash-completion/completions/katakv }
      - { src: "{{ .Env.GENERATED }}/katakv.zsh", dst: /usr/share/zsh/vendor-completions/_katakv }
      - { src: "{{ .Env.GENERATED }}/katakv.fish", dst: /usr/share/fish/vendor_completions.d/katakv.fish }

checksum:
  name_template: SHA256SUMS
