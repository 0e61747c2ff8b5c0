# The contents of the deb and the rpm. main.go sets the variables.
name: regent
arch: ${ARCH}
version: ${VERSION}
section: admin
maintainer: Regent maintainers <maintainers@users.noreply.regent.example>
description: Runs one instance of a program on one of several machines
homepage: https://github.com/regent/regent
license: Apache-2.0
recommends: [rsync] # for the key copy_every
contents:
  - {src: "${BINARY}", dst: /usr/bin/regent, expand: true, file_info: {mode: 0755}}
  - {src: packaging/regent.service, dst: /usr/lib/systemd/system/regent.service, file_info: {mode: 0644}}
  - {src: packaging/regent-notify.service, dst: /usr/lib/systemd/system/regent-notify.service, file_info: {mode: 0644}}
  - {src: packaging/monitoring/alerts.yaml, dst: /usr/share/regent/alerts.yaml, file_info: {mode: 0644}}
  - {src: packaging/monitoring/grafana.json, dst: /usr/share/regent/grafana.json, file_info: {mode: 0644}}
  # dpkg asks a question if both the user and the package have changed a conffile, and the releases have different samples.
  # So the deb does not own cluster.yaml: its scripts create and purge the file. rpm never asks.
  - {src: packaging/cluster.yaml, dst: /etc/regent/cluster.yaml, packager: rpm, type: config|noreplace, file_info: {mode: 0600}}
  - {src: packaging/cluster.yaml, dst: /usr/share/regent/cluster.yaml, packager: deb, file_info: {mode: 0644}}
  - {dst: /etc/regent, packager: deb, type: dir, file_info: {mode: 0755}}
  - {src: packaging/needrestart.conf, dst: /etc/needrestart/conf.d/regent.conf, type: config|noreplace, file_info: {mode: 0644}}
  - {src: "${LICENSES}", dst: /usr/share/doc/regent/copyright, expand: true, file_info: {mode: 0644}}
  # With a slash at the end of dst, nfpm would put all files into one directory.
  - {src: "${SHARE}/doc/regent", dst: /usr/share/doc/regent, expand: true, file_info: {mode: 0644}}
  - {src: "${SHARE}/man/man1/*", dst: /usr/share/man/man1/, expand: true, file_info: {mode: 0644}}
  - {src: "${SHARE}/man/man5/*", dst: /usr/share/man/man5/, expand: true, file_info: {mode: 0644}}
  - {src: "${SHARE}/regent/cluster.schema.json", dst: /usr/share/regent/cluster.schema.json, expand: true, file_info: {mode: 0644}}
  - {src: "${SHARE}/bash-completion/completions/regent", dst: /usr/share/bash-completion/completions/regent, expand: true, file_info: {mode: 0644}}
  - {src: "${SHARE}/fish/vendor_completions.d/regent.fish", dst: /usr/share/fish/vendor_completions.d/regent.fish, expand: true, file_info: {mode: 0644}}
  - {src: "${SHARE}/zsh/site-functions/_regent", dst: /usr/share/zsh/vendor-completions/_regent, packager: deb, expand: true, file_info: {mode: 0644}}
  - {src: "${SHARE}/zsh/site-functions/_regent", dst: /usr/share/zsh/site-functions/_regent, packager: rpm, expand: true, file_info: {mode: 0644}}
scripts:
  postinstall: packaging/postinstall.sh
  preremove: packaging/preremove.sh
  postremove: packaging/postremove.sh
