package conf_test

import (
	"net/netip"
	"strings"
	"testing"

	"postraft/ops/route/conf"
)

const internalServices = `
pickup unix n - n - 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n - 1 qmgr
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - 1 postraft_proxymap -n proxymap --passthrough proxymap-local
smtp unix - - n - - smtp
local unix - n n - - local
virtual unix - n n - - virtual
`

// load returns the configuration with the given "name=value" lines in main.cf, and services besides the internal ones.
func load(t *testing.T, mainCF, masterCF string) *conf.Config {
	t.Helper()
	parameters := map[string]string{
		"smtpd_relay_restrictions": "reject_unauth_destination",
		"proxy_read_maps":          "proxy:raft:approved proxy:raft:missing proxy:hash:/approved",
	}
	for line := range strings.Lines(mainCF) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		parameters[name] = value
	}
	config := conf.Load(conf.Source{
		Parameters: parameters,
		MasterCF:   internalServices + masterCF,
		TableTypes: []string{"hash", "lmdb", "socketmap"},
		Interfaces: []netip.Addr{netip.MustParseAddr("192.0.2.25")},
	})
	return config
}

// TestConfig_Check ensures that each fault is reported once, with its kind, and that working sites get no report.
func TestConfig_Check(t *testing.T) {
	const virtualInUse = "virtual_transport=virtual\nvirtual_mailbox_domains=box.test\n"
	const postfix311 = "mail_version=3.11.0\n"
	const redirected = postfix311 + "non_bdb_migration_level=enable-redirect\ntransport_maps=btree:/a\n"
	cases := []struct {
		mainCF   string
		masterCF string
		want     string // "kind parameter", and "fatal" if it is; empty for no problem
	}{
		{"virtual_alias_maps=proxy:raft:approved", "", ""},
		{"virtual_alias_maps=proxy:raft:missing", "", "missing-table virtual_alias_maps"},
		{"virtual_alias_maps=unionmap:{hash:/a, proxy:raft:other}", "", "unapproved-table virtual_alias_maps fatal"},
		{"virtual_alias_maps=raft:approved", "", "unusable-table virtual_alias_maps"},
		{"virtual_alias_maps=cdb:/a", "", "unusable-table virtual_alias_maps"},
		{"virtual_alias_maps=/etc/postfix/virtual", "", "invalid-config virtual_alias_maps fatal"},
		{"relay_domains=a.test !proxy:raft:missing", "", "missing-table relay_domains"},
		{"canonical_maps=proxy:raft:missing\ndaemon_table_open_error_is_fatal=yes", "", "missing-table canonical_maps fatal"},
		{"transport_maps=proxy:raft:approved", "proxymap unix - - n - - proxymap", "unusable-table transport_maps"},
		{"transport_maps=proxy:hash:/approved", "proxymap unix - - n - 1 postraft_proxymap", "unusable-table transport_maps fatal"},
		{"transport_maps=proxy:raft:approved\nproxymap_service_name=other", "", "unusable-table transport_maps fatal"},
		{"", "587 inet n - n - - smtpd -o smtpd_sender_login_maps=proxy:raft:logins", "unapproved-table smtpd_sender_login_maps fatal"},
		{"canonical_maps=socketmap:unix:/run/srs:x", "", ""},
		{"sender_bcc_maps=socketmap:unix:/run/srs:x", "cleanup unix n - y - 0 cleanup", "missing-table sender_bcc_maps"},

		{"virtual_mailbox_maps=proxy:raft:approved\nvirtual_transport=lmtp:store\nvirtual_mailbox_domains=box.test", "", ""},
		{virtualInUse + "virtual_mailbox_maps=proxy:raft:approved", "", "unusable-table virtual_mailbox_maps"},
		{virtualInUse + "virtual_mailbox_maps=proxy:hash:/approved", "", ""},
		{virtualInUse + "virtual_mailbox_limit=10\nmessage_size_limit=0", "", "invalid-config virtual_mailbox_limit fatal"},
		{virtualInUse + "virtual_mailbox_limit=0\nmessage_size_limit=20", "", ""},

		{"soft_bounce=on", "", "invalid-config soft_bounce fatal"},
		{"message_size_limit=50M", "", "invalid-config message_size_limit fatal"},
		{"smtp_helo_timeout=5min", "", ""},
		{"smtp_helo_timeout=5 m", "", "invalid-config smtp_helo_timeout fatal"},
		{"smtpd_tls_security_level=yes", "", "invalid-config smtpd_tls_security_level fatal"},
		{"myhostname=mx.test\nrelayhost=MX.test", "", "invalid-config relayhost fatal"},
		{"smtpd_restriction_classes=vip", "", "invalid-config smtpd_restriction_classes fatal"},
		{"smtpd_restriction_classes=vip\nvip=proxy:raft:other", "", "unapproved-table vip fatal"},
		{"smtpd_restriction_classes=vip\nvip=proxy:raft:other\nmail_version=3.11.0", "", ""},
		{"smtpd_helo_restrictions=reject_unknown_helo", "", "invalid-config smtpd_helo_restrictions"},
		{"cleanup_service_name=other", "", "invalid-config cleanup_service_name fatal"},
		{"", "broken inet n - n smtpd", "invalid-config  fatal"},

		{"smtpd_client_restrictions=reject_maps_rbl\nmail_version=3.8.6", "", ""},
		{"smtpd_client_restrictions=reject_maps_rbl\nmail_version=3.9.0", "", "invalid-config smtpd_client_restrictions"},
		{"transport_maps=debug:hash:/a", "", "unusable-table transport_maps"},
		{"", "587 inet n - n - - smtpd -o smtpd_reject_filter_maps=proxy:raft:other", ""},
		{postfix311 + "transport_maps=debug:hash:/a debug:proxy:raft:approved", "", ""},
		{postfix311 + "transport_maps=debug:proxy:raft:missing", "", "missing-table transport_maps"},
		{postfix311 + "smtpd_reject_filter_maps=proxy:raft:missing", "", "missing-table smtpd_reject_filter_maps"},
		{postfix311 + "transport_maps=proxy:raft:other", "", "unapproved-table transport_maps"},
		{postfix311 + "transport_maps=proxy:raft:other\ndaemon_table_open_error_is_fatal=yes", "", "unapproved-table transport_maps fatal"},
		{postfix311 + "transport_maps=proxy:hash:/approved", "proxymap unix - - n - 1 postraft_proxymap", "unusable-table transport_maps"},
		{postfix311 + "transport_maps=proxy:raft:approved\nproxymap_service_name=other", "", "unusable-table transport_maps fatal"},
		{postfix311 + "transport_maps=btree:/a", "", "unusable-table transport_maps"},
		{redirected + "default_cache_db_type=lmdb", "", ""},
		{redirected + "default_cache_db_type=cdb", "", "unusable-table transport_maps"},
		{redirected + "default_cache_db_type=hash", "", "unusable-table transport_maps"},
		{redirected + "default_cache_db_type=hash\nnon_bdb_custom_mapping=static:lmdb", "", ""},
	}
	exists := func(table string) bool {
		return table != "proxy:raft:missing" && table != "socketmap:unix:run/srs:x"
	}
	for _, tc := range cases {
		var got []string
		for _, p := range load(t, tc.mainCF, "smtp inet n - n - - smtpd\n"+tc.masterCF).Check(exists) {
			text := string(p.Kind) + " " + p.Parameter
			if p.Fatal {
				text += " fatal"
			}
			got = append(got, text)
		}
		if strings.Join(got, "; ") != tc.want {
			t.Errorf("%q with %q: problems are %q, want %q", tc.mainCF, tc.masterCF, got, tc.want)
		}
	}
}

// TestConfig_RenamedParameters ensures that each version of Postfix is judged by the name that it reads, and that a problem has the name
// that is in main.cf.
func TestConfig_RenamedParameters(t *testing.T) {
	const services = `smtp inet n - n - 1 postscreen
smtpd pass - - n - - smtpd
lmtp unix - - n - - lmtp
`
	for _, renamed := range []struct{ oldName, newName, valid, lastOld, firstNew string }{
		{"postscreen_blacklist_action", "postscreen_denylist_action", "drop", "3.5.25", "3.6.0"},
		{"postscreen_dnsbl_whitelist_threshold", "postscreen_dnsbl_allowlist_threshold", "-1", "3.5.25", "3.6.0"},
		{"smtpd_per_record_deadline", "smtpd_per_request_deadline", "yes", "3.6.4", "3.7.0"},
		{"smtp_per_record_deadline", "smtp_per_request_deadline", "yes", "3.6.4", "3.7.0"},
		{"lmtp_per_record_deadline", "lmtp_per_request_deadline", "yes", "3.6.4", "3.7.0"},
	} {
		for _, test := range []struct{ version, oldValue, newValue, want string }{
			{version: renamed.lastOld, oldValue: "wrong", newValue: renamed.valid, want: renamed.oldName},
			{version: renamed.lastOld, oldValue: renamed.valid, newValue: "wrong"},
			{version: renamed.firstNew, oldValue: "wrong", newValue: "wrong", want: renamed.oldName},
			{version: renamed.firstNew, oldValue: "wrong", newValue: renamed.valid},
			{version: renamed.firstNew, oldValue: renamed.valid, newValue: "wrong", want: renamed.newName},
		} {
			mainCF := "mail_version=" + test.version + "\n" + renamed.oldName + "=" + test.oldValue + "\n" + renamed.newName + "=" + test.newValue
			var got []string
			for _, problem := range load(t, mainCF, services).Check(nil) {
				got = append(got, problem.Parameter)
			}
			if strings.Join(got, " ") != test.want {
				t.Errorf("%q: the problems are about %q, want %q", mainCF, got, test.want)
			}
		}
	}
}

// smtpServices returns entries of master.cf for smtpd(8). Each argument is a name, optionally followed by options.
func smtpServices(services ...string) string {
	var text strings.Builder
	for _, service := range services {
		name, options, _ := strings.Cut(service, " ")
		text.WriteString(name + " inet n - n - - smtpd " + options + "\n")
	}
	return text.String()
}

// TestConfig_Listener ensures that a client gets the service that it would connect to, or the reason why there is none.
func TestConfig_Listener(t *testing.T) {
	perAddress := smtpServices("127.0.0.1:smtp", "10.1.0.1:25", "192.0.2.25:smtp -o a=b -o c=d")
	cases := []struct {
		mainCF   string
		masterCF string
		client   string
		service  string
		want     string // the service, or the parameter of the problem after "!"
	}{
		{"", perAddress, "", "", "192.0.2.25:smtp/inet"},
		{"", perAddress, "203.0.113.5", "", "192.0.2.25:smtp/inet"},
		{"", perAddress, "10.1.0.7", "", "10.1.0.1:25/inet"},
		{"", perAddress, "127.0.0.1", "", "127.0.0.1:smtp/inet"},
		{"", perAddress, "", "10.1.0.1:smtp", "10.1.0.1:25/inet"},
		{"", smtpServices("smtp -o a=b") + "smtpd pass - - n - - smtpd", "", "", "smtp/inet"},
		{"", smtpServices("smtp", "465"), "", "submissions/inet", "465/inet"},
		{"", smtpServices("smtp"), "", "submission", "!"},
		{"", smtpServices("submission", "127.0.0.1:10025 -o content_filter="), "", "", "!"},
		{"", smtpServices("submission", "2525"), "", "", "2525/inet"},
		{"", smtpServices("127.0.0.1:smtp"), "", "", "!"},
		{"", smtpServices("127.0.0.1:smtp -o smtpd_upstream_proxy_protocol=haproxy"), "203.0.113.5", "", "127.0.0.1:smtp/inet"},
		{"inet_interfaces=localhost", smtpServices("smtp"), "203.0.113.5", "", "!inet_interfaces"},
		{"inet_interfaces=localhost", smtpServices("smtp"), "::1", "", "smtp/inet"},
		{"inet_protocols=ipv4", smtpServices("smtp"), "2001:db8::1", "", "!inet_protocols"},
		{"master_service_disable=!smtp/inet, inet", smtpServices("smtp", "587"), "", "", "smtp/inet"},
		{"master_service_disable=!smtp/inet, inet", smtpServices("smtp", "587"), "", "587", "!master_service_disable"},
	}
	for _, tc := range cases {
		addr, _ := netip.ParseAddr(tc.client) // The zero value is an unspecified client.
		listener := load(t, tc.mainCF, tc.masterCF).Listener(conf.Client{Addr: addr, Service: tc.service})
		var got string
		if listener.Problem != nil {
			got = "!" + listener.Problem.Parameter
		} else {
			got = listener.Service.String()
		}
		if got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

// TestConfig_Reinjection ensures that the service behind a filter is chosen by the conventions of FILTER_README.
func TestConfig_Reinjection(t *testing.T) {
	const bypass = " -o content_filter="
	cases := []struct {
		filter   string
		services []string
		want     string // empty for none
	}{
		{"[127.0.0.1]:10026", []string{"127.0.0.1:10025" + bypass, "127.0.0.1:10027" + bypass}, "127.0.0.1:10027/inet"},
		{"[127.0.0.1]:10026", []string{"127.0.0.1:10028" + bypass, "127.0.0.1:10025" + bypass}, "127.0.0.1:10025/inet"},
		{"unix:/run/dspam", []string{"2525", "localhost:10026" + bypass}, "localhost:10026/inet"},
		{"[127.0.0.1]:10024", []string{"smtp", "2525", "submission" + bypass}, ""},
		{"[amavis]:10024", []string{"127.0.0.1:10025" + bypass}, ""},
		{"[amavis]:10024", []string{"10025" + bypass}, "10025/inet"},
		{"[gateway]", []string{"10025" + bypass}, ""},
	}
	for _, tc := range cases {
		way := load(t, "", smtpServices(tc.services...)).Reinjection(tc.filter)
		var got string
		if way.Service != nil {
			got = way.Service.String()
		}
		if got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
