package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/proxy/postcmd"
)

// TestPolicy_SharedCaches ensures that the plan says what sharing each kind of cache means in a failure.
func TestPolicy_SharedCaches(t *testing.T) {
	for parameter, want := range map[string]string{
		"address_verify_map":        "on standby, it starts with an empty cache",
		"postscreen_cache_map":      "on standby, it starts with an empty cache",
		"smtp_sasl_auth_cache_name": "all relays stop trying that password",
	} {
		advice := mustPlan(t, Options{Caches: true}, parameter+" = proxy:btree:/cache").Tables[0].Advice
		if len(advice) != 1 || !strings.Contains(advice[0], want) {
			t.Errorf("%s: the advice is %q, want %q", parameter, advice, want)
		}
	}
}

// TestPlan_Policies ensures, with the defaults of a genuine Postfix, that a table stays where "proxy:" would do harm.
func TestPlan_Policies(t *testing.T) {
	t.Parallel()
	const table = "regexp:$config_directory/t"
	for lines, want := range map[string]string{ // why it stays
		"relay_domains = TABLE":                       "fast_flush_domains uses it",
		"relay_domains = proxy:raft:t":                "should not be in relay_domains",
		"relay_domains = TABLE\nfast_flush_domains =": "",
		"mynetworks = TABLE":                          "sendmail -bs",
		"smtpd_milter_maps = TABLE":                   "sendmail -bs",
		"mydestination = TABLE":                       "sendmail -bs",
		"virtual_alias_domains = TABLE":               "",
		"postscreen_access_list = TABLE":              "lets denied clients in",
		"postscreen_access_list = permit_mynetworks reject\nmynetworks = TABLE": "lets denied clients in",
		"transport_maps = TABLE":       "$number",
		"transport_maps = proxy:TABLE": "",
	} {
		g := adopttest.NewPostfix(t, strings.ReplaceAll(lines, "TABLE", table))
		g.Write("t", "/(.*)/ smtp:$1\n")
		p, err := New(g.Host(), Options{})
		if err == nil {
			err = p.Load(t.Context(), g.Run)
		}
		if err != nil {
			t.Fatal(err)
		}
		if want == "$number" && postcmd.AtLeast(p.Settings.Value("mail_version"), 3, 11) {
			want = ""
		}
		found := p.Tables[slices.IndexFunc(p.Tables, func(t *Table) bool { return t.Name.Map == "t" || t.Name.Type == "regexp" })]
		if got := fmt.Sprint(found.StaysBecause, found.Notes); !strings.Contains(got, want) || want == "" && got != "[]" {
			t.Errorf("%q: %s, want %q", lines, got, want)
		}
	}
}
