package tableuse_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/tableuse"
)

// parse returns a configuration, given its settings as "name = value". The line "service" begins the overrides of the next service.
func parse(lines []string) []tableuse.Parameters {
	configuration := []tableuse.Parameters{{}}
	for _, line := range lines {
		if line == "service" {
			configuration = append(configuration, tableuse.Parameters{})
			continue
		}
		name, value, _ := strings.Cut(line, " = ")
		configuration[len(configuration)-1][name] = value
	}
	return configuration
}

func describe(use catalog.Use) string {
	text := use.Table + " in " + use.Parameter
	if use.Restriction != "" {
		text += " as " + use.Restriction
	}
	if use.InPipeline {
		text += ", piped"
	}
	if use.Write {
		text += ", written"
	}
	return text
}

// TestUses ensures that each syntax yields the tables that Postfix opens, and that no other word counts.
func TestUses(t *testing.T) {
	for name, test := range map[string]struct {
		config []string
		want   []string
	}{
		"a table list has any type, and no comments": {
			config: []string{"transport_maps = newdb:/a # hash:/b"},
			want:   []string{"newdb:/a in transport_maps", "hash:/b in transport_maps"},
		},
		"a match list has other patterns, and comments": {
			config: []string{"mynetworks = [::1]/128 /etc/a:b !cidr:/a # hash:/b"},
			want:   []string{"cidr:/a in mynetworks"},
		},
		"an unknown parameter has only known types": {
			config: []string{"future_maps = smtp:[relay] unix:/socket hash:/a"},
			want:   []string{"hash:/a in future_maps"},
		},
		"restrictions": {
			config: []string{"smtpd_helo_restrictions = hash:/a check_policy_service tcp:host:1 Check_CCert_Access { hash:/b, {c = d} }"},
			want:   []string{"hash:/a in smtpd_helo_restrictions as check_helo_access", "hash:/b in smtpd_helo_restrictions as check_ccert_access"},
		},
		"a list that implies no restriction": {
			config: []string{"smtpd_data_restrictions = check_helo_access hash:/a hash:/b"},
			want:   []string{"hash:/a in smtpd_data_restrictions as check_helo_access", "hash:/b in smtpd_data_restrictions"},
		},
		"a class takes the restriction that its caller implies": {
			config: []string{"staff = hash:/a", "service", "smtpd_restriction_classes = staff", "smtpd_client_restrictions = staff"},
			want:   []string{"hash:/a in staff as check_client_access"},
		},
		"a class with two callers": {
			config: []string{"smtpd_restriction_classes = c", "c = hash:/a", "smtpd_client_restrictions = c", "smtpd_sender_restrictions = c c"},
			want:   []string{"hash:/a in c"},
		},
		"only the members of a pipemap are in a pipeline": {
			config: []string{"alias_maps = unionmap:{hash:/a,pipemap:{unionmap:{hash:/b}}}"},
			want: []string{
				"unionmap:{hash:/a,pipemap:{unionmap:{hash:/b}}} in alias_maps",
				"hash:/a in alias_maps",
				"pipemap:{unionmap:{hash:/b}} in alias_maps",
				"unionmap:{hash:/b} in alias_maps, piped",
				"hash:/b in alias_maps, piped",
			},
		},
		"a cache": {
			config: []string{"address_verify_map = proxy:proxy:btree:/a"},
			want:   []string{"proxy:btree:/a in address_verify_map, written"},
		},
		"approvals and the defer lookup": {
			config: []string{"proxy_read_maps = proxy:hash:/a", "smtpd_relay_restrictions = check_recipient_access proxy:raft:" + dict.DeferTable},
		},
		"a variable": {
			config: []string{"mine = hash:/a hash:/b", "service", "alias_maps = hash:/a hash:/b hash:/c"},
			want:   []string{"hash:/a in alias_maps", "hash:/b in alias_maps", "hash:/c in alias_maps"},
		},
		"an unknown parameter with a table of its own": {
			config: []string{"alias_maps = hash:/ab", "future_maps = hash:/ab hash:/a", "other_maps = hash:/a"},
			want:   []string{"hash:/ab in alias_maps", "hash:/ab in future_maps", "hash:/a in future_maps", "hash:/a in other_maps"},
		},
		"services repeat no use": {
			config: []string{"alias_maps = hash:/a", "service", "alias_maps = hash:/b hash:/a"},
			want:   []string{"hash:/a in alias_maps", "hash:/b in alias_maps"},
		},
	} {
		var got []string
		for _, use := range tableuse.Uses(parse(test.config)) {
			got = append(got, describe(use))
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s:\ngot  %q\nwant %q", name, got, test.want)
		}
	}
}

// TestUses_Passwords ensures that no spelling hides a table of passwords, even one that Postfix would refuse.
func TestUses_Passwords(t *testing.T) {
	want := catalog.Use{Parameter: "smtp_sasl_password_maps", Table: "proxy:raft:logins"}
	for _, value := range []string{
		"proxy:raft:logins",
		"debug:proxy:raft:logins",
		"proxy:debug:raft:logins",
		"!proxy:raft:logins",
		"{ proxy:raft:logins }",
		"hash:/a # proxy:raft:logins",
		"proxy:unionmap:{debug:raft:logins}",
		"unionmap:{proxy:raft:logins, pipemap:{hash:/a, hash:/b}}",
	} {
		uses := tableuse.Uses(parse([]string{"alias_maps = proxy:raft:logins", "service", "smtp_sasl_password_maps = " + value}))
		if !slices.Contains(uses, want) {
			t.Errorf("%s: got %+v", value, uses)
		}
	}
}

// TestParser_Words ensures that a table keeps the text that Postfix tries to open, so that a mistake in it can be reported.
func TestParser_Words(t *testing.T) {
	parser := tableuse.NewParser(nil)
	for setting, want := range map[string][]string{
		"alias_maps = /etc/aliases !hash:/a debug:hash:/b {hash:/c}": {"/etc/aliases", "!hash:/a", "debug:hash:/b", "{hash:/c}"},
		"mynetworks = ::1 !hash:/a":                                  {"::1", "hash:/a"},
		"smtpd_client_restrictions = check_ccert_access {hash:/a,b}": {"hash:/a"},
	} {
		parameter, value, _ := strings.Cut(setting, " = ")
		var got []string
		for _, table := range parser.Tables(parameter, value) {
			got = append(got, table.Word)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", setting, got, want)
		}
	}
}

// largeSite returns a configuration with the given number of variables, access tables, classes and services.
func largeSite(size int) []tableuse.Parameters {
	mainCF := tableuse.Parameters{}
	configuration := []tableuse.Parameters{mainCF}
	var tables, classes []string
	for i := range size {
		table := fmt.Sprint("proxy:raft:t", i)
		class := fmt.Sprint("class", i)
		tables = append(tables, table)
		classes = append(classes, class)
		mainCF[fmt.Sprint("variable", i)] = table
		mainCF[class] = table
		configuration = append(configuration, tableuse.Parameters{"transport_maps": table, "smtpd_client_restrictions": class})
	}
	mainCF["virtual_alias_maps"] = strings.Join(tables, " ")
	mainCF["smtpd_sender_restrictions"] = strings.Join(tables, " ")
	mainCF["smtpd_restriction_classes"] = strings.Join(classes, " ")
	return configuration
}

// TestUses_LinearWork ensures that no value is parsed again for each table or service. It counts allocations, which unlike time do not
// depend on the machine.
func TestUses_LinearWork(t *testing.T) {
	allocations := func(size int) float64 {
		configuration := largeSite(size)
		return testing.AllocsPerRun(1, func() { tableuse.Uses(configuration) })
	}
	small := allocations(50)
	large := allocations(500)
	if large > 12*small {
		t.Errorf("ten times as many tables and services need %.0f allocations instead of %.0f", large, small)
	}
}

func BenchmarkUses(b *testing.B) {
	for _, size := range []int{100, 1000, 10000} {
		configuration := largeSite(size)
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			for b.Loop() {
				tableuse.Uses(configuration)
			}
		})
	}
}
