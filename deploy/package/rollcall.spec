# tools/packages defines release_version, tree and scripts. The program is built and stripped already.
%global __os_install_post %{nil}
%global _build_id_links none

Name: rollcall
Version: %{release_version}
Release: 1
Summary: Presence server
License: Apache-2.0
AutoReqProv: no
Requires: ca-certificates
Requires(post): /usr/sbin/useradd, coreutils

%description
Knows whether each user is available, busy, in a call, away or offline,
and keeps those who watch up to date.

%install
cp -a "%{tree}/." "%{buildroot}"
mv "%{buildroot}/usr/share/zsh/vendor-completions" "%{buildroot}/usr/share/zsh/site-functions"

%post -f %{scripts}/installed.sh

%preun -f %{scripts}/removing.sh

%files
%dir /etc/rollcall
%config(noreplace) /etc/rollcall/rollcall.yaml
%config(noreplace) /etc/rollcall/connectors.yaml
%config(noreplace) /etc/rollcall/backup.env
/usr/bin/rollcall
/usr/lib/systemd/system/rollcall.service
/usr/lib/systemd/system/rollcall-connectors.service
/usr/lib/systemd/system/rollcall-backup.service
/usr/lib/systemd/system/rollcall-backup.timer
/usr/share/bash-completion/completions/rollcall
/usr/share/fish/vendor_completions.d/rollcall.fish
/usr/share/zsh/site-functions/_rollcall
%doc /usr/share/doc/rollcall
%doc /usr/share/man/man1/rollcall.1.gz
