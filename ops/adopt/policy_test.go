package adopt

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/proxy"
)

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
		g := newGenuine(t, strings.ReplaceAll(lines, "TABLE", table))
		g.write("t", "/(.*)/ smtp:$1\n")
		s, err := Read(t.Context(), g.postfix)
		if err != nil {
			t.Fatal(err)
		}
		p, err := NewPlan(s, Options{})
		if err == nil {
			err = p.Load(t.Context(), g.postfix)
		}
		if err != nil {
			t.Fatal(err)
		}
		if want == "$number" && proxy.AtLeast(s.Value("mail_version"), 3, 11) {
			want = ""
		}
		found := p.Tables[slices.IndexFunc(p.Tables, func(t *Table) bool { return t.Name.Map == "t" || t.Name.Type == "regexp" })]
		if got := fmt.Sprint(found.StaysBecause, found.Notes); !strings.Contains(got, want) || want == "" && got != "[]" {
			t.Errorf("%q: %s, want %q", lines, got, want)
		}
	}
}

// TestSteps_FormerName ensures that the lines name a front end that is installed.
func TestSteps_FormerName(t *testing.T) {
	t.Parallel()
	g := newGenuine(t)
	for _, name := range []string{"postraft-proxymap", "postraft_proxymap"} {
		g.write(name, "")
		p := plan(t, Options{}, "virtual_alias_maps = hash:/v", "daemon_directory = "+g.dir)
		s, err := p.Steps(t.Context(), p.Shared(), StepsConfig{Approved: approveAll})
		if err != nil || strings.Count(fmt.Sprint(s.FrontEnd), name) != 2 {
			t.Fatalf("%s: %+v, %v", name, s, err)
		}
		if notes := fmt.Sprint(p.Settings.FrontEndNotes(s)); strings.Contains(notes, "ln -s") != strings.Contains(name, "-") {
			t.Errorf("%s: %s", name, notes)
		}
	}
}
