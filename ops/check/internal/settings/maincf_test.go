package settings_test

import (
	"testing"

	"postraft/ops/check/internal/checktest"
)

func TestOffline_Settings(t *testing.T) {
	const untidy = "(ineffective-setting)"
	checktest.RunCheckouts(t, []checktest.CheckoutCase{
		{MainCF: "virtual_alias_map = hash:TABLE", Want: untidy, Says: "did you mean virtual_alias_maps?"},
		{MasterCF: "2525 inet n - n - - smtpd -o { content_fliter = }", Want: untidy, Says: "master.cf:"},
		{MainCF: "smtpd_banner = $myhostname\n relayhost = [b.test]", Want: untidy, Says: "start a line with relayhost"},
		{MainCF: "mynetworks = 127.0.0.0/8 ::1/128", Want: "invalid-config", Says: "[::1]/128"},
		{MainCF: "mynetworks = 127.0.0.0/8 # ours", Want: untidy, Says: "a line of its own"},
		{MainCF: "mydestination = $myhostnam", Want: untidy, Says: "did you mean $myhostname?"},
		{MainCF: "smtpd_milters = inet:localhost:1 localhost:2", Want: "invalid-config", Says: "localhost:2"},
		{MainCF: "always_bcc = archive@example.com", Want: "unknown-recipient"},
		{MasterCF: "2525 inet n - n smtpd", Want: "invalid-config", Says: "master.cf:18:"},
		{MainCF: "virtual_alias_maps = hash:TABLE", Table: "a@example.com: ann@example.com", Want: "ineffective-key"},
		{MainCF: "virtual_alias_maps = hash:TABLE", Table: "a@example.com,b@example.com ann@example.com", Want: "ineffective-key"},
		{MainCF: "virtual_alias_maps = hash:TABLE", Table: "a@@example.com ann@example.com", Want: "ineffective-key"},
		{MainCF: "virtual_alias_maps = hash:TABLE", Table: "a@example.com ann@example.com # Ann", Want: "unknown-recipient"},
		{MainCF: "biff = no\nbiff = yes", Want: untidy, Says: "main.cf:7"},
		{MainCF: "smtpd_helo_restrictions = permit, reject_invalid_helo_hostname", Want: untidy, Says: "main.cf:6"},
		{MainCF: "mydestination = example.com", Want: "domain-class-conflict", Says: "main.cf:3"},
		{MainCF: "smtp_generic_maps = hash:TABLE", Table: "root a@b.test, c@b.test", Want: "invalid-value"},
		{MainCF: "mynetworks = hash:TABLE", Table: "192.0.2.0/24 OK", Want: "ineffective-key"},
		{MainCF: "relay_domains = hash:TABLE", Table: "@b.test OK", Want: "ineffective-key"},
		{MainCF: "smtpd_helo_restrictions = hash:TABLE, check_client_access hash:TABLE", Table: "10.0.0.0/8 REJECT", Want: "ineffective-key"},
		{MainCF: "smtpd_helo_restrictions = hash:TABLE", Table: "bot@b.test REJECT"},

		{MainCF: "my_host = [b.test]\nrelayhost = $my_host\nmailman_time_limit = 1h\nsmtpd_restriction_classes = staff\nstaff = permit"},
		{MainCF: "smtpd_helo_restrictions = warn_if_reject reject, permit"},
		{MainCF: "relay_domains = $mydestination"},
		{MainCF: `mailbox_command = procmail -a "$EXTENSION"`},
		{MainCF: "smtp_generic_maps = inline:{ { relayhost = a@b.test } }\ndebugger_command = PATH=/bin gdb"},
		{MainCF: "virtual_maps = hash:TABLE\nalias_database = hash:TABLE", Table: "abuse: ann@example.com"},
	})
}

// TestOffline_QuotesInSQL ensures that quotes are a remark, unless they are a part of the query.
func TestOffline_QuotesInSQL(t *testing.T) {
	const sql = "smtp_generic_maps = mysql:TABLE"
	checktest.RunCheckouts(t, []checktest.CheckoutCase{
		{MainCF: sql, Table: "select_field = 'virtual'\ntable = \"Domain\"\nwhere_field = \"Name\""},
		{MainCF: sql, Table: "where_field = 'name'", Want: "(ineffective-setting)", Says: "pair of quotes"},
	})
}
