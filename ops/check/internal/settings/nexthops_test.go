package settings_test

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"postraft/ops/check"
	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/model"
)

// TestAuditNextHops ensures that passwords and TLS policies which do not fit their relay host are reported, that the spellings which
// Postfix finds are not, and that no finding has a password.
func TestAuditNextHops(t *testing.T) {
	for name, test := range map[string]struct {
		passwords, policies, transport string
		params                         checktest.Params
		want                           string // in the only problem
		wantRemark                     bool
	}{
		"exact":                {passwords: "[Smart.test]:587 ann:s3cret", policies: "[smart.test]:587 encrypt"},
		"a bare host":          {passwords: "smart.test ann:s3cret"},
		"several spellings":    {passwords: "[smart.test] ann:s3cret\n[smart.test]:587 ann:s3cret"},
		"another host":         {passwords: "[old.test]:25 ann:s3cret"},
		"no port":              {passwords: "[smart.test] ann:s3cret", want: "write [smart.test]:587"},
		"no brackets":          {passwords: "smart.test:587 ann:s3cret", want: "write [smart.test]:587"},
		"the name of the port": {passwords: "[smart.test]:submission ann:s3cret", want: "write [smart.test]:587"},
		"the port in brackets": {passwords: "[smart.test:587] ann:s3cret", want: "write [smart.test]:587"},
		"accepted":             {passwords: "# nocheck: ineffective-key\n[smart.test] ann:s3cret"},
		"the key of a route":   {passwords: "[smart.test] ann:s3cret", transport: "far.test smtp:[smart.test]"},
		"a missed route":       {passwords: "[far.test] ann:s3cret", transport: "far.test smtp:[far.test]:587", want: "write [far.test]:587"},
		"a bare policy":        {policies: "smart.test encrypt", want: "write [smart.test]:587"},
		"a policy for a domain": {
			policies:   "far.test encrypt",
			transport:  "other.test smtp:[far.test]",
			params:     checktest.Params{"relayhost": ""},
			wantRemark: true,
		},
		"unknown routes": {
			passwords:  "[smart.test] ann:s3cret",
			params:     checktest.Params{"sender_dependent_relayhost_maps": "tcp:localhost:1"},
			wantRemark: true,
		},
		"a later attribute": {
			policies: "[smart.test]:587 encrypt enable_rpk=yes",
			params:   checktest.Params{"mail_version": "3.7.11"},
			want:     "this version of Postfix",
		},
		"an attribute":    {policies: "[smart.test]:587 encrypt protocol=TLSv1.2", want: "unknown attribute"},
		"a duplicate":     {passwords: "[smart.test]:587 ann:s3cret\n[SMART.test]:587 bob:s3cret", want: "duplicate of the one in line 1"},
		"an empty login":  {passwords: "[smart.test]:587 :s3cret", want: "empty user name"},
		"no white space":  {passwords: "[smart.test]:587ann:s3cret", want: "followed by a login"},
		"swapped columns": {passwords: "smart.test:s3cret [smart.test]:587"},
		"by sender":       {passwords: "ann@example.com:s3cret x:s3cret", want: "smtp_sender_dependent_authentication"},
		"by sender, enabled": {
			passwords: "ann@example.com ann:s3cret",
			params:    checktest.Params{"smtp_sender_dependent_authentication": "yes"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			site := checktest.Site{
				Params: checktest.Params{
					"relayhost":               "[smart.test]:587",
					"smtp_sasl_auth_enable":   "yes",
					"smtp_sasl_password_maps": "texthash:/passwords",
					"smtp_tls_policy_maps":    "texthash:/policies",
				},
				More:  checktest.Texts{"transport": test.transport},
				Files: checktest.Texts{"/passwords": test.passwords + "\n", "/policies": test.policies + "\n"},
			}
			maps.Copy(site.Params, test.params)
			_, tables := site.Open(t)
			instance := site.Instance(t)
			instance.ReadSource = site.Files.ReadSource
			report := check.Audit(t.Context(), model.NewSite([]model.Description{instance}, nil), tables.Table, nil)

			problems := report.Problems.Faults()
			if test.want == "" && len(problems) > 0 || test.want != "" && (len(problems) != 1 || !strings.Contains(problems[0].String(), test.want)) {
				t.Errorf("got %v, want %q", problems, test.want)
			}
			if remarks := report.Remarks.Faults(); len(remarks) > 0 != test.wantRemark {
				t.Errorf("the remarks are %v", remarks)
			}
			if text, err := json.Marshal(report); err != nil || strings.Contains(string(text), "s3cret") {
				t.Errorf("the report is %s, %v", text, err)
			}
		})
	}
}

// TestOffline_SMTPClient ensures that a forgotten smtp_tls_wrappermode or smtp_sasl_auth_enable is a remark, wherever the route is written.
func TestOffline_SMTPClient(t *testing.T) {
	const (
		remark    = "(ineffective-setting)"
		wrapper   = "smtps unix - - n - - smtp -o smtp_tls_wrappermode=yes -o smtp_tls_security_level=encrypt"
		passwords = "smtp_sasl_password_maps = hash:TABLE"
	)
	checktest.RunCheckouts(t, []checktest.CheckoutCase{
		{MainCF: "relayhost = [b.test]:465", Want: remark, Says: "main.cf:6: [b.test]:465 is on port 465"},
		{MainCF: "relayhost = b.test:smtps", MasterCF: wrapper, Want: remark, Says: "smtp_tls_wrappermode"},
		{MainCF: "transport_maps = hash:TABLE", Table: "far.test relay:[b.test]:465", Want: remark},
		{MainCF: "sender_dependent_relayhost_maps = hash:TABLE", Table: "@example.com [b.test]:465", Want: remark},
		{MainCF: "relayhost = [b.test]:465\nsmtp_tls_wrappermode = yes\nsmtp_tls_security_level = verify"},
		{MainCF: "relayhost = [b.test]:465\nsmtp_tls_wrappermode = yes", Want: remark, Says: "TLS is not mandatory"},
		{MainCF: "smtp_tls_security_level = may", MasterCF: "smtps unix - - n - - smtp -o smtp_tls_wrappermode=yes", Want: remark},
		{MainCF: "smtp_tls_wrappermode = yes\nsmtp_tls_policy_maps = hash:TABLE", Table: "b.test encrypt"},
		{MainCF: "relayhost = [b.test]:465\ndefault_transport = smtps", MasterCF: wrapper},
		{MainCF: "transport_maps = hash:TABLE", Table: "far.test smtps:[b.test]:465", MasterCF: wrapper},
		{MainCF: "relayhost = [b.test]:4465"},

		{MainCF: passwords, Table: "b.test ann:s3cret", Want: remark, Says: "smtp_sasl_auth_enable is off"},
		{MainCF: passwords, Table: "b.test ann:s3cret", MasterCF: "login unix - - n - - smtp -o smtp_sasl_auth_enable=yes"},
		{MainCF: passwords, Table: "# none yet"},
	})
}
