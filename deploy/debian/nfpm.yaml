# The Debian package, as `make package` builds it. deploy/debian/build fills bin/package and the variables.
name: katakv
arch: ${ARCH}
version: ${VERSION}
section: database
priority: optional
maintainer: ${MAINTAINER}
description: |
  Sharded, replicated, durable key-value store
  KataKV keeps keys and values on several machines and speaks the Redis
  protocol and HTTP. An acknowledged write is on the disks of a majority.
license: Apache-2.0
depends: [adduser]
recommends: [bash-completion, ca-certificates]
scripts:
  postinstall: deploy/debian/postinst
  preremove: deploy/debian/prerm
  postremove: deploy/debian/postrm
contents:
  - { src: bin/package/katakv, dst: /usr/bin/katakv, file_info: { mode: 0755 } }
  - { src: deploy/katakv.service, dst: /lib/systemd/system/katakv.service, file_info: { mode: 0644 } }
  - { src: deploy/katakv.yaml, dst: /etc/katakv/katakv.yaml, type: config|noreplace, file_info: { mode: 0644 } }
  - { src: bin/package/man, dst: /usr/share/man/man1, type: tree }
  - { src: bin/package/completion/katakv.bash, dst: /usr/share/bash-completion/completions/katakv }
  - { src: bin/package/completion/katakv.zsh, dst: /usr/share/zsh/vendor-completions/_katakv }
  - { src: bin/package/completion/katakv.fish, dst: /usr/share/fish/vendor_completions.d/katakv.fish }
  - { src: LICENSE, dst: /usr/share/doc/katakv/copyright, file_info: { mode: 0644 } }
  - { src: deploy/monitoring, dst: /usr/share/doc/katakv/monitoring, type: tree }
