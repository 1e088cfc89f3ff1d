# The .deb and the .rpm, for nfpm(1). "make packages" appends the list of their files: see .ci/contents.
name: postraft
version: ${VERSION}
version_schema: none
arch: ${ARCH}
section: mail
maintainer: postraft maintainers <maintainers@postraft.invalid>
license: Apache-2.0
description: |
  replicated lookup tables for Postfix
  postraft gives the Postfix relays of a site one set of lookup tables. Each
  relay answers from its own memory, over Postfix's own proxymap protocol, and
  a change made on any relay is committed for all of them by raft.
recommends: [postfix]
rpm: {buildhost: localhost}
overrides:
  deb:
    depends: [systemd | systemd-standalone-sysusers | systemd-sysusers]
    scripts:
      preinstall: ops/dist/package/preinstall
  rpm:
    depends: [systemd]
scripts:
  postinstall: ops/dist/package/postinstall
  preremove: ops/dist/package/preremove
  postremove: ops/dist/package/postremove
