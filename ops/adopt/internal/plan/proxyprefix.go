package plan

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/relay/adopted"
)

// A fallback copy is a raft table that answers for an SQL or LDAP table while its server is down. It can answer only the lookups that pass
// through proxymap(8). So this file puts "proxy:" before such a table, and approves the new name in proxy_read_maps:
//
//	before:  virtual_alias_maps = mysql:/etc/postfix/alias.cf
//	after:   virtual_alias_maps = proxy:mysql:/etc/postfix/alias.cf
//
// The prefix is added only if every program that reads the parameter keeps working. Otherwise the operator is told what is in the way.
//
// The file postraft.adopted records the added prefixes. Each later run first removes them in memory, and so decides about each again.

// usesOfFallback returns the uses of a table that a fallback copy can serve, because they have "proxy:" or can get it. For each use that
// lacks only the prefix, obstacles has a note for the operator.
func (p *Plan) usesOfFallback(t *Table) (uses []*Use, obstacles []string) {
	for _, u := range t.Uses {
		if !p.needsFallback(t, u) {
			continue
		}
		if why := p.whyNoPrefix(t, u); why != "" {
			obstacles = append(obstacles, fmt.Sprintf("no fallback copy in %s: %s", u.Place, why))
			continue
		}
		uses = append(uses, u)
	}
	return uses, obstacles
}

// needsFallback reports whether a use stays on its server, and whether its lookups would reach a fallback copy if it had "proxy:".
func (p *Plan) needsFallback(t *Table, u *Use) bool {
	isReplaced := t.RaftTable != "" && u.StaysBecause == ""
	// Postfix's own proxymap(8) opens the members of proxy:unionmap:{...}, so their lookups never reach the copy.
	isInProxiedCompound := u.mention != nil && u.mention.Compound != nil && u.mention.Compound.Proxied
	if isReplaced || isInProxiedCompound || u.IsCache {
		return false
	}
	return slices.ContainsFunc(u.parameters, func(parameter *observe.Place) bool { return usesProxymap(parameter.Param) })
}

// usesProxymap reports whether some daemon honours "proxy:" in a parameter. virtual(8), for example, ignores it and opens the table itself.
func usesProxymap(param string) bool {
	programs := catalog.Named(param).Readers
	if len(programs) == 0 {
		return true // A parameter that the catalog lacks is assumed to be an ordinary one.
	}
	return slices.ContainsFunc(programs, func(program catalog.Reader) bool {
		return program.Proxy != catalog.RefusesProxy && !failsWithProxy(program)
	})
}

// failsWithProxy reports whether a program cannot open a table that has "proxy:".
func failsWithProxy(program catalog.Reader) bool {
	return program.Proxy == catalog.RunsAsCaller || program.Proxy == catalog.OpensTooEarly
}

// whyNoPrefix returns why a use cannot get "proxy:", with the remedy. It returns "" if the use can get the prefix, or has it.
func (p *Plan) whyNoPrefix(t *Table, u *Use) string {
	if u.Proxied || u.isInExpression() && strings.Contains(u.Place.Expanded, "proxy:"+t.Name.String()) {
		return ""
	}
	if why, _ := u.whyIrreplaceable(); why != "" {
		return why + "; write proxy: before the table yourself, and repeat this command"
	}
	if program, fails := u.programFailingWithProxy(); fails {
		return fmt.Sprintf("proxy: would break %s; if nobody needs that, write proxy:%s there, and repeat this command", program, t.Name)
	}
	// Other daemons open their tables as root, but proxymap(8) has already dropped its privileges.
	owner := cmp.Or(p.Baseline.Value("mail_owner"), "postfix")
	for _, path := range append(load.DomainFiles(t.Name), t.Name.Map) {
		if isUnreadableFor(path, owner) {
			return fmt.Sprintf("proxymap(8) must open %s as the user %s; let that user's group read it, and repeat this command", path, owner)
		}
	}
	return cmp.Or(p.whyOtherProxymap(u), t.whyNotProxied)
}

// programFailingWithProxy returns a program that "proxy:" would break in this use. One whose parameter can be overridden does not count.
func (u *Use) programFailingWithProxy() (program string, fails bool) {
	for _, parameter := range u.parameters {
		programs := catalog.Named(parameter.Param).Readers
		i := slices.IndexFunc(programs, failsWithProxy)
		if i >= 0 && !canGetOwnList(parameter, u.Place) {
			return programs[i].Program, true
		}
	}
	return "", false
}

// isUnreadableFor reports whether the mode of a file keeps an account from reading it. The migration tests the lookups later in any case.
func isUnreadableFor(path, name string) bool {
	account, err := user.Lookup(name)
	if err != nil {
		return false
	}
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	const groupMayRead = 0o040
	owner := info.Sys().(*syscall.Stat_t)
	isOwner := strconv.Itoa(int(owner.Uid)) == account.Uid
	readsAsGroup := strconv.Itoa(int(owner.Gid)) == account.Gid && info.Mode()&groupMayRead != 0
	readsAsOther := info.Mode()&othersMayRead != 0
	return !isOwner && !readsAsGroup && !readsAsOther
}

// GainsPrefix reports whether the plan puts "proxy:" before a table in some place.
func (p *Plan) GainsPrefix(t *Table) bool {
	return len(p.prefixedUses(t)) > 0
}

func (p *Plan) prefixedUses(t *Table) []*Use {
	if t.Fallback == nil {
		return nil
	}
	uses, _ := p.usesOfFallback(t)
	return slices.DeleteFunc(uses, func(u *Use) bool { return u.Proxied || u.isInExpression() })
}

// HasRecordedPrefix reports whether an earlier run has put "proxy:" before a table.
func (p *Plan) HasRecordedPrefix(t *Table) bool {
	return slices.ContainsFunc(p.Record.Prefixes, func(prefix adopted.Prefix) bool { return prefix.Table == t.Name.String() })
}

// addProxyPrefixes adds the prefixes and their approvals, and records both.
func (b *builder) addProxyPrefixes() {
	const approvalParam = "proxy_read_maps"
	record := b.wanted.Record
	record.Prefixes = slices.DeleteFunc(record.Prefixes, func(prefix adopted.Prefix) bool { return prefix.Place != approvalParam })
	for _, t := range b.plan.Tables {
		name := t.Name.String()
		for _, u := range b.plan.prefixedUses(t) {
			b.renames.add(u.Place, u.mention, "proxy:"+u.Place.Raw[u.mention.From:u.mention.To])
			b.wanted.Proxied.Add(approvalParam, "proxy:"+name)
			record.AddPrefix(adopted.Prefix{Place: u.Place.String(), Table: name})
			if !strings.Contains(b.plan.Baseline.Place(approvalParam).Raw, name) {
				record.AddPrefix(adopted.Prefix{Place: approvalParam, Table: name})
			}
		}
	}
	// A repeated run must arrive at the same record.
	slices.SortFunc(record.Prefixes, func(a, b adopted.Prefix) int {
		return cmp.Or(cmp.Compare(a.Place, b.Place), cmp.Compare(a.Table, b.Table))
	})
}

// undoProxyPrefixes removes the recorded prefixes from the baseline. It leaves the approvals in proxy_read_maps, which are removed only
// when the migration is reverted.
func (p *Plan) undoProxyPrefixes() {
	renames := renames{}
	for _, place := range p.Baseline.Places {
		for _, m := range p.Baseline.Mentions(place) {
			if p.isRecordedPrefix(place, m) && !observe.IsListOfUnusedTables(place.Param) {
				renames.add(place, m, strings.TrimPrefix(place.Raw[m.From:m.To], "proxy:"))
			}
		}
	}
	for place, value := range renames.values() {
		p.Baseline.Set(place, value)
	}
}

// isRecordedPrefix reports whether a migration has added the prefix of a table, or in proxy_read_maps the table itself.
func (p *Plan) isRecordedPrefix(place *observe.Place, m *maincf.Mention) bool {
	table, _ := p.Baseline.Expand(m.Text)
	return slices.Contains(p.Record.Prefixes, adopted.Prefix{Place: place.String(), Table: table})
}

// LosesPrefix reports whether the plan removes a prefix that an earlier run has added. Postfix processes that are already running will
// keep looking that table up through proxymap(8) until they exit.
func (p *Plan) LosesPrefix() bool {
	return slices.ContainsFunc(p.Record.Prefixes, func(prefix adopted.Prefix) bool {
		t := p.byName[prefix.Table]
		return !observe.IsListOfUnusedTables(prefix.Place) && t != nil && !p.GainsPrefix(t)
	})
}

// withoutPrefixes returns an expanded value without the prefixes that the plan adds.
func (p *Plan) withoutPrefixes(value string) string {
	var replacements []maincf.Replacement
	for _, m := range maincf.Mentions(value) {
		if t := p.byName[m.Text]; t != nil && p.GainsPrefix(t) {
			replacements = append(replacements, maincf.Replacement{From: m.From, To: m.To, Text: dict.TrimProxy(m.Text)})
		}
	}
	return maincf.Replace(value, replacements)
}
