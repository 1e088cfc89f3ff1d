package mta

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"postraft/dict/maincf"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/postfix/parameter"
	"postraft/ops/route/conf"
	"postraft/proxy"
)

// buildDependent lists the parameters whose defaults a distribution chooses, and those whose defaults depend on them.
var buildDependent = strings.Fields(`mail_version default_database_type default_cache_db_type alias_maps alias_database
	address_verify_map postscreen_cache_map local_recipient_maps command_directory daemon_directory data_directory meta_directory
	queue_directory mail_spool_directory proxy_write_maps`)

// changedBy311 lists the parameters that had another default in an earlier version.
var changedBy311 = strings.Fields(`proxy_read_maps smtp_tls_security_level smtpd_forbid_unauth_pipelining tlsproxy_client_policy_maps
	smtp_tlsrpt_skip_reused_handshakes lmtp_tlsrpt_skip_reused_handshakes service_name`)

const hostingMasterCF = opstest.SiteMasterCF + `submission inet n - y - - smtpd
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

// sites are configurations on which the ways of loading must agree.
var sites = map[string]configFiles{
	"empty": {masterCF: opstest.SiteMasterCF},
	"raft":  {mainCF: opstest.SiteMainCF, masterCF: opstest.SiteMasterCF},
	"hosting": {masterCF: hostingMasterCF, mainCF: `compatibility_level = 3.6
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
	"null client": {masterCF: opstest.SiteMasterCF, mainCF: "  ignored = yes\r\ncompatibility_level = 2\r\nmydomain = example.org\r\n" +
		"inet_interfaces = loopback-only\r\nmydestination =\r\nrelayhost = $mydomain\r\n"},
	"level 1": {masterCF: opstest.SiteMasterCF, mainCF: `compatibility_level = 1
myhostname = short
inet_protocols = ipv4
mynetworks_style = class
config_directory = /etc/postfix
transport_maps = hash:$config_directory/transport
mailbox_size_limit = 10M
`},
	"no master.cf": {mainCF: "compatibility_level = 3.7\ninet_interfaces = 127.0.0.1\n"},
}

// writeConfig returns a new directory with the files. They are as new as after an edit.
func writeConfig(t *testing.T, files configFiles) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "main.cf"), []byte(files.mainCF), 0o644); err != nil {
		t.Fatal(err)
	}
	if files.masterCF != "" {
		if err := os.WriteFile(filepath.Join(dir, "master.cf"), []byte(files.masterCF), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// loadBuiltin is LoadOffline on a host without Postfix.
func loadBuiltin(dir string) (*conf.Config, []string, error) {
	files, err := readConfigFiles(dir)
	if err != nil {
		return nil, nil, err
	}
	return loadWithRelease(files, builtinRelease(), Settings{})
}

// requireRelease returns the installed release.
func requireRelease(t *testing.T) release {
	t.Helper()
	if !hasPostconf() {
		t.Skip("needs Postfix")
	}
	installed, err := installedRelease(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return installed
}

// variableDefaults returns the parameters whose built-in default need not be that of the installed release.
func variableDefaults(installed release) map[string]bool {
	names := slices.Clone(buildDependent)
	if !proxy.AtLeast(installed.version(), 3, 11) {
		names = append(names, changedBy311...)
		for name := range parameter.Defaults() {
			_, exists := installed.defaults[name]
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
		want, exists := installed.defaults[name]
		if !mayDiffer[name] {
			compared++
			if !exists || got != want {
				t.Errorf("%s = %s, but Postfix %s has %q", name, got, installed.version(), want)
			}
		}
	}
	if compared < 400 {
		t.Errorf("only %d defaults were compared", compared)
	}

	needed := maincf.References(strings.Join(slices.Collect(maps.Values(builtin)), " "))
	for name := range installed.defaults {
		_, isBuiltin := builtin[name]
		isNeeded := conf.IsModelled(name) || slices.Contains(needed, name)
		if isNeeded && !isBuiltin && !slices.Contains(hostParameters, name) && !mayDiffer[name] {
			t.Errorf("%s has no built-in default", name)
		}
	}
}

// TestLoadOffline_AsOnline ensures that each service has the parameters that an agent gets from postconf(1), both with
// the defaults of the installed Postfix and with the built-in ones.
func TestLoadOffline_AsOnline(t *testing.T) {
	mayDiffer := variableDefaults(requireRelease(t))
	for name, site := range sites {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := opstest.PostfixConfig(t, site.mainCF, site.masterCF)
			if site.masterCF == "" {
				if err := os.Remove(filepath.Join(dir, "master.cf")); err != nil {
					t.Fatal(err)
				}
			}
			online, err := new(configCache).load(t.Context(), Settings{ConfigDir: dir})
			if err != nil || online.Value("mail_version") == "" {
				t.Fatalf("postconf does not read the configuration: %v", err)
			}

			offline, err := LoadOffline(t.Context(), dir)
			if err != nil {
				t.Fatal(err)
			}
			compareConfigs(t, offline.Config, online, func(string) bool { return false })
			if got, want := offline.Config.Check(nil), online.Check(nil); !reflect.DeepEqual(got, want) {
				t.Errorf("the problems are\n%+v, but online\n%+v", got, want)
			}

			builtin, _, err := loadBuiltin(dir)
			if err != nil {
				t.Fatal(err)
			}
			compareConfigs(t, builtin, online, func(name string) bool {
				// The default of proxy_read_maps includes alias_maps.
				return mayDiffer[name] || name == "proxy_read_maps" && !strings.Contains(site.mainCF, "alias_maps =\n")
			})
		})
	}
}

// compareConfigs compares the modelled parameters and the restriction classes of all services.
func compareConfigs(t *testing.T, got, want *conf.Config, skip func(name string) bool) {
	t.Helper()
	if fmt.Sprint(got.Services()) != fmt.Sprint(want.Services()) {
		t.Fatalf("the services are %v, want %v", got.Services(), want.Services())
	}
	classes := strings.Fields(want.Value("smtpd_restriction_classes"))
	names := got.Parameters()
	maps.Copy(names, want.Parameters())
	for name := range names {
		if !conf.IsModelled(name) && !slices.Contains(classes, name) || skip(name) {
			continue
		}
		for i, service := range got.Services() {
			gotValue := effectiveValue(service, name)
			wantValue := effectiveValue(want.Services()[i], name)
			if gotValue != wantValue {
				t.Errorf("%s has %s = %q, want %q", service, name, gotValue, wantValue)
				break
			}
		}
	}
}

// effectiveValue returns a parameter as a trace reads it. Only postconf(1) lists the default limit for each transport.
func effectiveValue(service *conf.Service, name string) string {
	if service.Value(name) == "" && strings.HasSuffix(name, parameter.RecipientLimitSuffix) {
		return service.Value("default_destination_recipient_limit")
	}
	return service.Value(name)
}

// TestLoadOffline_OtherHost ensures that files for another host are read from a relative directory, and that postconf(1)
// never sees them. It would wait for new files, and refuse these.
func TestLoadOffline_OtherHost(t *testing.T) {
	dir := writeConfig(t, configFiles{mainCF: `compatibility_level = 3.6
inet_interfaces = 203.0.113.9
mail_owner = no-such-user
transport_maps = hash:$config_directory/transport $typo
`})
	t.Chdir(filepath.Dir(dir))
	relative := filepath.Base(dir)
	loaded, err := LoadOffline(t.Context(), relative)
	if err != nil {
		t.Fatal(err)
	}
	config, assumed := loaded.Config, loaded.Assumed
	if got, want := config.Value("transport_maps"), "hash:"+dir+"/transport"; got != want {
		t.Errorf("transport_maps = %s, want %s", got, want)
	}

	text := strings.Join(assumed, "\n")
	for _, want := range []string{
		"Postfix " + config.Value("mail_version"),
		"table type",
		"no " + relative + "/master.cf",
		"IP addresses",
		"myhostname, so it is " + config.Value("myhostname"),
		"mynetworks, so it is 203.0.113.9/32",
		"$typo in " + relative + "/main.cf:4",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the assumptions lack %q:\n%s", want, text)
		}
	}
	if len(assumed) > 7 {
		t.Errorf("too many assumptions:\n%s", text)
	}
}

// TestLoadOffline_UnusablePostconf ensures that the built-in defaults stand in, and that the caller learns of it.
func TestLoadOffline_UnusablePostconf(t *testing.T) {
	dir := writeConfig(t, sites["raft"])
	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	t.Setenv("MAIL_CONFIG", dir)
	loaded, err := LoadOffline(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	config, assumed := loaded.Config, loaded.Assumed
	if config.Value("mail_version") != "3.11" || !strings.Contains(assumed[0], "Postfix 3.11 ") || len(config.Check(nil)) > 0 {
		t.Errorf("version %s, assumptions %q, problems %+v", config.Value("mail_version"), assumed, config.Check(nil))
	}
}

// TestLoadOffline_Errors ensures that an error names the line that is at fault, and does not quote it.
func TestLoadOffline_Errors(t *testing.T) {
	const secret = "hunter2"
	for _, tc := range []struct {
		mainCF   string
		masterCF string
		want     string
	}{
		{mainCF: "# comment\n\nbiff = no\n" + secret + "\n", want: "main.cf:4"},
		{mainCF: "biff = no\nsome " + secret + " = x\n", want: "main.cf:2"},
		{mainCF: "= " + secret + "\n", want: "main.cf:1"},
		{mainCF: "relayhost = $inner\n\ninner = a\n  ${" + secret + "\n", want: "main.cf:3"},
		{mainCF: "biff = no\nvirtual_alias_maps = $virtual_alias_domains\n", want: "main.cf:2"},
		{mainCF: "biff = no\ncompatibility_level = 3,6\n", want: "main.cf:2"},
		{mainCF: "mynetworks = 127.0.0.1\ntransport_maps = $relay_domains\ncompatibility_level = x\n", want: "main.cf:3"},
		{mainCF: "biff = no\nmynetworks_style = all\n", want: "main.cf:2"},
		{mainCF: "smtpd_restriction_classes = staff\nstaff = " + secret + "$\n", want: "main.cf:2"},
		{masterCF: "smtp unix - - n - - smtp -o relayhost=a\n# -o relayhost=${x\nrelay unix - - n - - smtp\n  -o relayhost=${x\n",
			want: "master.cf:3"},
	} {
		dir := writeConfig(t, configFiles{mainCF: tc.mainCF, masterCF: tc.masterCF})
		_, _, err := loadBuiltin(dir)
		_, isLocated := errors.AsType[*ConfigError](err)
		if !isLocated || !strings.HasPrefix(err.Error(), dir+"/"+tc.want+": ") || strings.Contains(err.Error(), secret) {
			t.Errorf("%q, %q: got %v, want an error at %s", tc.mainCF, tc.masterCF, err, tc.want)
		}
	}

	_, err := LoadOffline(t.Context(), t.TempDir())
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "main.cf") {
		t.Errorf("without main.cf: %v", err)
	}
}
