package usage

import (
	"fmt"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
)

const noRecord = ""

// scan returns the tables in some lines of main.cf and master.cf (see adopttest.Settings), with mirrors allowed.
func scan(t *testing.T, config ...string) Tables {
	host := adopttest.Host(t, noRecord, config...)
	return Scanner{Host: host, AllowMirrors: true}.Scan(host.Settings)
}

// describeUses returns a line for each use, with the text that a migration would replace.
func describeUses(tables Tables) []string {
	var lines []string
	for _, table := range tables {
		for _, u := range table.Uses {
			text := "an expression"
			if !u.IsInExpression() {
				text = u.ReplacedBy("t").Original
			}
			lines = append(lines, fmt.Sprintf("%s in %s as %s", table.Name, u.Parameter, text))
		}
	}
	return lines
}

// TestScanner_Uses ensures that a table has a use exactly where a migration would have to edit its name.
func TestScanner_Uses(t *testing.T) {
	for name, test := range map[string]struct {
		config []string
		want   []string
	}{
		"each table comes with all its uses": {
			config: []string{"canonical_maps = hash:/b hash:/a", "smtp/inet/transport_maps = proxy:hash:/b"},
			want: []string{
				"hash:/b in canonical_maps as hash:/b",
				"hash:/b in smtp/inet/transport_maps as proxy:hash:/b",
				"hash:/a in canonical_maps as hash:/a",
			},
		},
		"a reference is no second use": {
			config: []string{"mine = hash:/a", "transport_maps = $mine"},
			want:   []string{"hash:/a in mine as hash:/a"},
		},
		"a part of a name is no table": {
			config: []string{"indexed = hash:/etc/", "transport_maps = ${indexed}a"},
			want:   []string{"hash:/etc/a in transport_maps as ${indexed}a"},
		},
		"only the members of a unionmap count": {
			config: []string{"transport_maps = unionmap:{hash:/a,hash:/b}"},
			want:   []string{"hash:/a in transport_maps as hash:/a", "hash:/b in transport_maps as hash:/b"},
		},
		"a condition hides the name": {
			config: []string{"mail_name = x", "transport_maps = ${mail_name?{hash:/a}}"},
			want:   []string{"hash:/a in transport_maps as an expression"},
		},
		"an approval is no use": {
			config: []string{"proxy_read_maps = proxy:hash:/a"},
		},
	} {
		adopttest.WantList(t, name, describeUses(scan(t, test.config...)), test.want)
	}
}

// TestScanner_GivenSettings ensures that a scan depends neither on the host's settings nor on an earlier scan.
func TestScanner_GivenSettings(t *testing.T) {
	host := adopttest.Host(t, noRecord, "transport_maps = hash:/z hash:/a")
	edited := host.Settings.Clone()
	edited.Set(edited.Parameter("transport_maps"), "hash:/edited")
	scanner := Scanner{Host: host}

	adopttest.WantList(t, "observed", scanner.Scan(host.Settings).SortedNames(), []string{"hash:/a", "hash:/z"})
	adopttest.WantList(t, "edited", scanner.Scan(edited).SortedNames(), []string{"hash:/edited"})
}

// TestScanner_UseAt ensures that a table which is not in the configuration gets the traits of the parameter into which it will go.
func TestScanner_UseAt(t *testing.T) {
	host := adopttest.Host(t, noRecord, "address_verify_map = proxy:raft:cache")
	parameter := host.Settings.Parameter("address_verify_map")
	word := host.Settings.TableWords(parameter)[0]

	use := Scanner{Host: host}.UseAt(host.Settings, dict.Name{Type: "btree", Map: "/cache"}, parameter, word)

	adopttest.WantEqual(t, "IsCache", use.IsCache, true)
	adopttest.WantEqual(t, "the list of approvals", use.ApprovalParam(), "proxy_write_maps")
}

// TestFound_Matches ensures that an operator can select a table by its name, or by any parameter through which Postfix reads it.
func TestFound_Matches(t *testing.T) {
	host := adopttest.Host(t, noRecord, "mine = hash:/a", "transport_maps = $mine", "canonical_maps = hash:/b")
	table := Scanner{Host: host}.Scan(host.Settings).Named("hash:/a")
	for word, want := range map[string]bool{
		"hash:/a":        true,
		"proxy:hash:/a":  true,
		"mine":           true,
		"transport_maps": true,
		"canonical_maps": false,
		"hash:/b":        false,
	} {
		adopttest.WantEqual(t, word, table.Matches(word, host.Settings.Referrers()), want)
	}
}

// TestScanner_PasswordsWithSecondReader ensures that a table has passwords if any parameter reads it as such, whichever comes last.
func TestScanner_PasswordsWithSecondReader(t *testing.T) {
	for _, config := range [][]string{
		{"smtp_sasl_password_maps = hash:/logins", "transport_maps = $smtp_sasl_password_maps"},
		{"transport_maps = hash:/logins", "smtp_sasl_password_maps = $transport_maps"},
	} {
		use := scan(t, config...).Named("hash:/logins").Uses[0]

		adopttest.WantEqual(t, config[0]+": the number of readers", len(use.ReadThrough), 2)
		adopttest.WantEqual(t, config[0]+": HasPasswords", use.HasPasswords, true)
	}
}
