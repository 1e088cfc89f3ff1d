package stalerule_test

import (
	"io/fs"
	"slices"
	"strings"
	"testing"

	"postraft/dict/stale"
	"postraft/ops/postfix/lagfilter"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/stalerule"
)

// The site of these tests. Each case overrides some parameters.
const (
	baseMainCF = `virtual_alias_maps = proxy:raft:aliases; virtual_alias_domains = alias.test; mydestination = local.test;
		relay_domains = relay.test; relay_recipient_maps = proxy:raft:users; alias_maps = hash:/aliases; smtpd_sasl_auth_enable = yes;
		local_recipient_maps = proxy:unix:passwd.byname hash:/aliases;`
	masterCF = "smtp inet n - n - - smtpd\ncleanup unix n - n - 0 cleanup\nrewrite unix - - n - - trivial-rewrite\n"

	// withoutUnlisted keeps the rule from judging recipients in the aliases, which would close most gaps.
	withoutUnlisted = "sender_bcc_maps = hash:/copies; "

	sharedLogins = withoutUnlisted + "smtpd_sender_login_maps = proxy:raft:users; smtpd_sender_restrictions = "
)

// raftTables has one entry: the catch-all of relay.test, in the table catchall.
type raftTables struct{}

func (raftTables) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	return nil, table == "catchall" && string(key) == "@relay.test", nil
}

// derive returns the plan for the base site with some settings, which semicolons separate.
func derive(t *testing.T, settings string) *stalerule.Plan {
	return deriveWithService(t, settings, "")
}

// deriveWithService is like derive, with one more line in master.cf.
func deriveWithService(t *testing.T, settings, service string) *stalerule.Plan {
	parameters := map[string]string{}
	for setting := range strings.SplitSeq(baseMainCF+settings, ";") {
		name, value, _ := strings.Cut(setting, "=")
		parameters[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	config := conf.Load(conf.Source{Parameters: parameters, MasterCF: masterCF + service})
	files := map[string]string{"/list": "# ours\n!no.test\nListed.test", "/loop": "/loop"}
	return stalerule.Derive(stalerule.Instance{
		Config: config, Mirrors: map[string]string{"hash:/mirror": "boxes"},
		PatternTables: []string{"patterns"},
		WatchedFiles:  []string{"hash:/watched", "/text"},
		ReadFile: func(path string) ([]byte, error) {
			if files[path] == "" {
				return nil, fs.ErrPermission
			}
			return []byte(files[path]), nil
		},
		ReadSource: func(string) (string, []byte, error) { return "", []byte("indexed.test x\nno.test x\n"), nil },
	})
}

// TestDerive ensures that the rule defers the last miss of each class where that is safe, and reports a gap elsewhere.
func TestDerive(t *testing.T) {
	const relay = "raft:users/@relay.test"
	const alias = "raft:aliases/@alias.test"
	const unlisted = "raft:aliases/new@relay.test"
	lagFilter := strings.ReplaceAll(lagfilter.ForAliases("hash:/local", "proxy:raft:local"), ";", "")
	for _, tt := range []struct {
		settings string
		deferred string // lookups, as TABLE/KEY
		harmless string
		gaps     string // parameters
	}{
		{deferred: relay + " " + alias + " unix:passwd.byname/@local.test", harmless: "raft:aliases/@relay.test"},

		{settings: "relay_recipient_maps = proxy:raft:users proxy:mysql:/q", deferred: "mysql:/q/@relay.test", harmless: relay},
		{settings: "relay_recipient_maps = hash:/a proxy:raft:users pcre:/b proxy:raft:patterns", deferred: relay},
		{settings: "relay_recipient_maps = proxy:raft:users hash:/a", harmless: relay, gaps: "relay_recipient_maps"},
		{settings: "relay_recipient_maps = hash:/a", gaps: "relay_recipient_maps"},
		{settings: "relay_recipient_maps = proxy:raft:users static:all", harmless: relay},
		{settings: "relay_recipient_maps = proxy:raft:patterns", deferred: "raft:patterns/a@relay.test"},
		{
			settings: "relay_recipient_maps = unionmap:{proxy:raft:catchall, proxy:raft:users}",
			deferred: "raft:users/@sub.relay.test",
			harmless: relay,
		},

		{settings: "relay_recipient_maps = proxy:raft:users proxy:raft:aliases", deferred: relay + " " + alias, harmless: "raft:aliases/@relay.test"},
		{settings: "transport_maps = proxy:raft:users; smtpd_recipient_restrictions = proxy:raft:users", deferred: relay},
		{settings: withoutUnlisted + "recipient_bcc_maps = proxy:raft:users", harmless: relay, gaps: "relay_recipient_maps"},
		{settings: "recipient_bcc_maps = proxy:raft:users", deferred: unlisted, harmless: relay},
		{deferred: unlisted, harmless: "raft:aliases/new@local.test raft:aliases/new@far.test raft:users/new@relay.test"},
		{settings: "relay_domains = relay.test local.test", harmless: "raft:aliases/new@local.test"},
		{settings: "relay_recipient_maps = proxy:raft:catchall", harmless: unlisted},
		{settings: "relay_recipient_maps = hash:/a proxy:raft:users", deferred: relay, harmless: unlisted},
		{settings: "relay_recipient_maps =", harmless: unlisted},
		{settings: "virtual_alias_maps = proxy:raft:aliases proxy:raft:patterns", harmless: unlisted},
		{settings: "transport_maps = proxy:raft:aliases", harmless: unlisted},
		{settings: "virtual_mailbox_domains = mysql:/q", harmless: unlisted},
		{
			settings: "alias_maps = proxy:raft:local; local_recipient_maps = proxy:raft:local; local_delivery_status_filter = " + lagFilter,
			deferred: "raft:local/@local.test",
			harmless: "raft:local/bob",
		},
		{settings: withoutUnlisted + "future_maps = proxy:raft:users hash:/a", harmless: relay, gaps: "relay_recipient_maps"},
		{settings: sharedLogins + "reject_authenticated_sender_login_mismatch", deferred: relay},
		{settings: sharedLogins + "reject_sender_login_mismatch permit_sasl_authenticated reject", deferred: relay},
		{settings: sharedLogins + "reject_sender_login_mismatch permit_mynetworks reject", harmless: relay, gaps: "relay_recipient_maps"},
		{
			settings: "smtpd_sender_restrictions = warn_if_reject reject_unlisted_sender",
			harmless: relay + " " + alias,
			gaps:     "local_recipient_maps relay_recipient_maps virtual_alias_maps",
		},

		{
			settings: "virtual_alias_domains = local.test /list hash:/domains inline:{ {in.test = x} }",
			deferred: "raft:aliases/@listed.test raft:aliases/@indexed.test raft:aliases/@in.test",
			harmless: "raft:aliases/@local.test raft:aliases/@no.test",
		},
		{settings: "virtual_alias_domains = mysql:/q alias.test", deferred: alias, gaps: "virtual_alias_maps"},
		{settings: "virtual_alias_domains = !mysql:/q alias.test", harmless: alias, gaps: "virtual_alias_maps"},
		{settings: "virtual_alias_domains = /loop alias.test", harmless: alias, gaps: "virtual_alias_maps"},
		{settings: "mydestination = hash:/mirror.stamp; virtual_alias_domains = indexed.test", deferred: "raft:aliases/@indexed.test"},
		{settings: "mydestination = /private", harmless: alias, gaps: "virtual_alias_maps"},
	} {
		plan := derive(t, tt.settings)
		for _, lookup := range strings.Fields(tt.deferred) {
			if !slices.Contains(plan.Rule.RejectsOrBounces(missOf(lookup), raftTables{}, noTargets), "aliases") {
				t.Errorf("%s: stale aliases do not defer %s", tt.settings, lookup)
			}
		}
		for _, lookup := range strings.Fields(tt.harmless) {
			if len(plan.Rule.RejectsOrBounces(missOf(lookup), raftTables{}, noTargets)) > 0 {
				t.Errorf("%s: %s is deferred", tt.settings, lookup)
			}
		}
		var gaps []string
		for _, gap := range plan.Gaps {
			gaps = append(gaps, gap.Parameter)
		}
		if !slices.Equal(slices.Compact(gaps), strings.Fields(tt.gaps)) {
			t.Errorf("%s: got the gaps %v, want %q", tt.settings, plan.Gaps, tt.gaps)
		}
	}
}

func noTargets() stale.Targets {
	return stale.Targets{}
}

func missOf(lookup string) stale.Miss {
	table, key, _ := strings.CutLast(lookup, "/")
	return stale.Miss{Table: table, Key: []byte(key)}
}

// TestDerive_Covered ensures that a table counts as covered if the configuration names it, even in a search without a decider.
func TestDerive_Covered(t *testing.T) {
	plan := derive(t, "local_recipient_maps = hash:/users; transport_maps = proxy:raft:transport; future_maps = proxy:raft:future")
	for table, want := range map[string]bool{"users": true, "transport": true, "aliases": true, "future": true, "unused": false} {
		if plan.Covered[table] != want {
			t.Errorf("%s: got %v, want %v", table, !want, want)
		}
	}
}

// TestDerive_Remedy ensures that the advice for a gap has all steps that close it and keep mail flowing.
func TestDerive_Remedy(t *testing.T) {
	const (
		mailboxes = "virtual_mailbox_domains = boxes.test; virtual_mailbox_maps = "

		appendTable = "append an empty raft table"
		repair      = "postraft adopt --apply --repair"
		mirror      = "it needs a mirror of that table"
		unshare     = "replace any $relay_recipient_maps in recipient_bcc_maps"
	)
	for settings, want := range map[string][]string{
		"relay_recipient_maps = hash:/a":        {appendTable},
		"relay_recipient_maps = hash:/watched":  {appendTable, repair},
		"relay_recipient_maps = texthash:/text": {appendTable, repair},
		"recipient_bcc_maps = proxy:raft:users": {unshare, appendTable},
		mailboxes + "hash:/a":                   {appendTable, repair, mirror},
		mailboxes + "hash:/mirror":              {repair},
		mailboxes + "hash:/mirror hash:/a":      {appendTable, repair, mirror},
	} {
		gaps := derive(t, withoutUnlisted+settings).Gaps
		if len(gaps) != 1 {
			t.Fatalf("%s: got the gaps %v, want one", settings, gaps)
		}
		for _, step := range []string{appendTable, repair, mirror, unshare} {
			if strings.Contains(gaps[0].Reason, step) != slices.Contains(want, step) {
				t.Errorf("%s: got %q, want the steps %q", settings, gaps[0].Reason, want)
			}
		}
	}
}

// TestDerive_AccessLists ensures that an access table may defer a recipient only if every use of it tolerates that.
func TestDerive_AccessLists(t *testing.T) {
	const check = "smtpd_recipient_restrictions = check_recipient_access proxy:raft:valid"
	for settings, want := range map[string]bool{
		check + " reject":                   true,
		check + " permit_mynetworks reject": false,
		check + " warn_if_reject reject":    false,
		check + " reject; smtpd_sender_restrictions = check_sender_access proxy:raft:valid":                    false,
		check + " reject; smtpd_client_restrictions = check_recipient_access proxy:raft:valid":                 false,
		"smtpd_recipient_restrictions = check_recipient_access unionmap:{proxy:raft:valid, hash:/more} reject": false,
	} {
		dependsOn := derive(t, settings).Rule.Rejects(missOf("raft:valid/new@"), raftTables{})
		if slices.Contains(dependsOn, "valid") != want {
			t.Errorf("%s: got %v, want %v", settings, dependsOn, want)
		}
	}
}

// TestDerive_ServicesDiffer ensures that a gap remains if a service rejects addresses that the tables of another one have. The rule in the
// aliases serves both, and so must let those addresses pass.
func TestDerive_ServicesDiffer(t *testing.T) {
	const withoutDecider = "recipient_bcc_maps = proxy:raft:users"
	for override, wantGap := range map[string]bool{
		"relay_recipient_maps=proxy:raft:users":   false,
		"relay_recipient_maps=":                   false,
		"relay_recipient_maps=proxy:raft:aliases": true,
		"relay_recipient_maps=proxy:raft:staff":   true,
		"virtual_alias_maps=proxy:raft:staff":     true,
	} {
		plan := deriveWithService(t, withoutDecider, "submission inet n - n - - smtpd -o "+override)
		hasGap := slices.ContainsFunc(plan.Gaps, func(gap stalerule.Gap) bool { return gap.Parameter == "relay_recipient_maps" })
		if hasGap != wantGap {
			t.Errorf("with -o %s, the gaps are %v", override, plan.Gaps)
		}
	}
}

// TestDerive_NeedsLastTable ensures that an empty last table is offered only for the gaps that it closes.
func TestDerive_NeedsLastTable(t *testing.T) {
	for settings, want := range map[string]bool{
		"relay_recipient_maps = proxy:raft:users hash:/lists":                 true,
		"relay_recipient_maps = proxy:raft:users hash:/lists proxy:raft:last": false,
		"relay_recipient_maps = hash:/mirror":                                 false,
		"recipient_bcc_maps = proxy:raft:users":                               false,
	} {
		got := false
		for _, gap := range derive(t, withoutUnlisted+settings).Gaps {
			got = got || gap.NeedsLastTable
		}
		if got != want {
			t.Errorf("%s: got %v, want %v", settings, got, want)
		}
	}
}
