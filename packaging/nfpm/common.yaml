# The first half of both packages' nfpm configuration. release.sh appends the package's own file,
# which continues the list of contents. Sources are relative to the unpacked tarball.
name: ${NAME}
version: ${VERSION}
version_schema: none
arch: ${GOARCH}
section: net
maintainer: caddylock maintainers <maintainers@caddylock.invalid>
homepage: https://github.com/caddylock/caddylock
license: Apache-2.0
umask: 0o022
deb:
  compression: none # See compress_deb in release.sh.
rpm:
  compression: zstd:19
  buildhost: localhost
contents:
  - {src: completion/bash/*, dst: /usr/share/bash-completion/completions/}
  - {src: completion/fish/*, dst: /usr/share/fish/vendor_completions.d/}
  - {src: completion/zsh/*, dst: /usr/share/zsh/vendor-completions/, packager: deb}
  - {src: completion/zsh/*, dst: /usr/share/zsh/site-functions/, packager: rpm}
  - {dst: "/usr/share/doc/${NAME}", type: dir, expand: true}
  - {src: copyright, dst: "/usr/share/doc/${NAME}/copyright", packager: deb, expand: true}
  - {src: LICENSE, dst: "/usr/share/doc/${NAME}/LICENSE", type: license, packager: rpm, expand: true}
  - {src: licenses, dst: "/usr/share/doc/${NAME}/licenses", type: tree, expand: true}
