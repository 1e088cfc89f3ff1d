package postfix_test

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"postraft/dict/maincf"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix"
	"postraft/ops/postfix/parameter"
	"postraft/proxy/postcmd"
)

// buildDependent lists the parameters whose defaults a distribution chooses, and those whose defaults depend on them.
var buildDependent = strings.Fields(`mail_version default_database_type default_cache_db_type alias_maps alias_database
	address_verify_map postscreen_cache_map local_recipient_maps command_directory daemon_directory data_directory meta_directory
	queue_directory mail_spool_directory proxy_write_maps`)

// changedBy311 lists the parameters that had another default in an earlier version.
var changedBy311 = strings.Fields(`proxy_read_maps smtp_tls_security_level smtpd_forbid_unauth_pipelining tlsproxy_client_policy_maps
	smtp_tlsrpt_skip_reused_handshakes lmtp_tlsrpt_skip_reused_handshakes service_name`)

const hostingMasterCF = hosttest.SiteMasterCF + `submission inet n - y - - smtpd
  -o syslog_name=postfix/$service_name
  -o smtpd_tls_security_level=encrypt
  -o smtpd_client_restrictions=$mua_restrictions
  -o { smtpd_sender_restrictions = reject_sender_login_mismatch,  check_sender_access ${indexed}senders }
  -o cleanup_service_name=submission-cleanup
submission-cleanup unix n - y - 0 cleanup -o header_checks=regexp:$config_directory/strip
127.0.0.1:10025 inet n - - - - smtpd
  -o content_filter= -o myhostname=filter.example.net -o mynetworks_style=subnet -o stress=yes
old unix - - - - - smtp -o compatibility_level=0
dovecot unix - n n - - pipe flags=DRhu user=nobody argv=/bin/true ${recipient}
`

// sites are configurations on which a snapshot must agree with postconf(1).
var sites = map[string]postfix.Files{
	"empty": {MasterCF: hosttest.SiteMasterCF},
	"raft":  {MainCF: hosttest.SiteMainCF, MasterCF: hosttest.SiteMasterCF},
	"hosting": {MasterCF: hostingMasterCF, MainCF: `compatibility_level = 3.6
myhostname = mail.example.com
smtpd_banner = $myhostname ESMTP $mail_name
indexed = hash:${config_directory}/
virtual_mailbox_maps = ${indexed}mailboxes
virtual_alias_maps = ${indexed}virtual,
# A comment does not end the value.
	regexp:{ {/^postmaster@(.+)$$/   root@$$1} }
virtual_transport = dovecot
dovecot_destination_recipient_limit = 1
mailbox_command = procmail -a "$EXTENSION"
luser_relay = $user@${domain}
smtpd_reject_footer = \c. Quote $client_address
content_filter = smtp:[127.0.0.1]:10024
mua_restrictions = permit_sasl_authenticated, reject
smtpd_restriction_classes = staff
staff = check_sender_access proxy:${indexed}staff, reject
smtpd_recipient_restrictions = ${stress?{reject_unknown_client_hostname}} reject_unauth_destination
postscreen_blacklist_action = enforce
smtpd_reject_filter_maps = ${indexed}replies
relayhost = [first.example.com]
relayhost = ${{$mydomain} == {example.com} ? {[second.$mydomain]} : {}}
unused = costs 5$
`},
	"null client": {MasterCF: hosttest.SiteMasterCF, MainCF: "  ignored = yes\r\ncompatibility_level = 2\r\nmydomain = example.org\r\n" +
		"inet_interfaces = loopback-only\r\nmydestination =\r\nrelayhost = $mydomain\r\n"},
	"level 1": {MasterCF: hosttest.SiteMasterCF, MainCF: `compatibility_level = 1
myhostname = short
inet_protocols = ipv4
mynetworks_style = class
config_directory = /etc/postfix
transport_maps = hash:$config_directory/transport
mailbox_size_limit = 10M
`},
	"no master.cf": {MainCF: "compatibility_level = 3.7\ninet_interfaces = 127.0.0.1\n"},
}

// requireRelease returns the installed release.
func requireRelease(t *testing.T) postfix.Release {
	t.Helper()
	installed, err := postfix.FindRelease(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !installed.IsInstalled {
		t.Skip("needs Postfix")
	}
	return installed
}

// variableDefaults returns the parameters whose built-in default need not be that of the installed release.
func variableDefaults(installed postfix.Release) map[string]bool {
	names := slices.Clone(buildDependent)
	if !postcmd.AtLeast(installed.Version(), 3, 11) {
		names = append(names, changedBy311...)
		for name := range parameter.Defaults() {
			_, exists := installed.Defaults[name]
			if !exists {
				names = append(names, name)
			}
		}
	}
	variable := make(map[string]bool)
	for _, name := range names {
		variable[name] = true
	}
	return variable
}

// TestBuiltinDefaults compares the built-in defaults with "postconf -d".
func TestBuiltinDefaults(t *testing.T) {
	installed := requireRelease(t)
	mayDiffer := variableDefaults(installed)
	builtin := parameter.Defaults()
	compared := 0
	for name, got := range builtin {
		want, exists := installed.Defaults[name]
		if !mayDiffer[name] {
			compared++
			if !exists || got != want {
				t.Errorf("%s = %s, but Postfix %s has %q", name, got, installed.Version(), want)
			}
		}
	}
	if compared < 400 {
		t.Errorf("only %d defaults were compared", compared)
	}

	needed := maincf.References(strings.Join(slices.Collect(maps.Values(builtin)), " "))
	for name := range installed.Defaults {
		_, isBuiltin := builtin[name]
		isNeeded := parameter.IsModelled(name) || slices.Contains(needed, name)
		if isNeeded && !isBuiltin && !slices.Contains([]string{"myhostname", "mydomain", "mynetworks"}, name) && !mayDiffer[name] {
			t.Errorf("%s has no built-in default", name)
		}
	}
}

// TestSnapshot_Sites ensures that each service has the parameters that postconf(1) gives it. With the built-in defaults, that holds for
// those that a trace reads.
func TestSnapshot_Sites(t *testing.T) {
	installed := requireRelease(t)
	mayDiffer := variableDefaults(installed)
	for name, files := range sites {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			files.Dir = hosttest.PostfixConfig(t, files.MainCF, files.MasterCF)
			if files.MasterCF == "" {
				if err := os.Remove(files.MasterPath()); err != nil {
					t.Fatal(err)
				}
			}
			snapshot := newSnapshot(t, files, installed)
			compareWithPostconf(t, snapshot)

			builtin := newSnapshot(t, files, postfix.BuiltinRelease())
			for name, want := range snapshot.Parameters {
				// The default of proxy_read_maps includes alias_maps.
				isVariable := mayDiffer[name] || name == "proxy_read_maps" && !strings.Contains(files.MainCF, "alias_maps =\n")
				if got := builtin.Parameters[name]; got != want && parameter.IsModelled(name) && !isVariable {
					t.Errorf("with the built-in defaults, %s = %q, want %q", name, got, want)
				}
			}
		})
	}
}

func newSnapshot(t *testing.T, files postfix.Files, release postfix.Release) *postfix.Snapshot {
	t.Helper()
	snapshot, err := postfix.NewSnapshot(files, release)
	if err != nil {
		t.Fatal(err)
	}
	return snapshot
}

// compareWithPostconf compares all parameters of main.cf, and those of each service that has options.
func compareWithPostconf(t *testing.T, snapshot *postfix.Snapshot) {
	t.Helper()
	written := postfix.Written(snapshot.Main, snapshot.Master)
	compare := func(place string, got map[string]string, args ...string) {
		t.Helper()
		want := postconf(t, snapshot.Dir, args...)
		// A snapshot lists a variable for all services if one refers to it, whereas postconf keeps their names apart.
		maps.DeleteFunc(got, func(name, _ string) bool {
			_, isListed := want[name]
			return !isListed && postfix.IsUserDefined(name, written)
		})
		compareParameters(t, place, got, want)
	}

	compare("main.cf", maps.Clone(snapshot.Parameters), "-x")
	for _, service := range snapshot.Master.Services {
		var options []string
		args := []string{"-x"}
		for _, option := range service.Options {
			options = append(options, option.Name+"="+option.Value)
			args = append(args, "-o", option.Name+"="+option.Value)
		}
		if len(options) > 0 {
			got := maps.Clone(snapshot.Parameters)
			maps.Copy(got, snapshot.Overrides(options))
			compare(service.String(), got, args...)
		}
	}
}

func compareParameters(t *testing.T, place string, got, want map[string]string) {
	t.Helper()
	all := maps.Clone(got)
	maps.Copy(all, want)
	delete(all, "process_id")
	for name := range all {
		if got[name] != want[name] {
			t.Errorf("%s has %s = %q, but postconf prints %q", place, name, got[name], want[name])
		}
	}
}

func postconf(t *testing.T, dir string, args ...string) map[string]string {
	t.Helper()
	values, err := postcmd.Postconf(t.Context(), dir, args...)
	if err != nil {
		t.Fatal(err)
	}
	return values
}
