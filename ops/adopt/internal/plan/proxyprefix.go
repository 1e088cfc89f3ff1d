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
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/relay/adopted"
)

// This file plans the "proxy:" prefixes for tables with a fallback copy, which is a raft table that answers while an SQL or LDAP server is
// down. A copy can answer only lookups that pass through proxymap(8), so the migration edits main.cf and master.cf:
//
//	before:  virtual_alias_maps = mysql:/etc/postfix/alias.cf
//	after:   virtual_alias_maps = proxy:mysql:/etc/postfix/alias.cf
//
// It also approves the proxied name in proxy_read_maps. A place is such a parameter, in main.cf or in one service, and a mention is the
// position of a table's name in its value.
//
// The migration record lists the added prefixes. Each later run first removes them from its baseline, the in-memory configuration from
// which it plans, so that it decides about each prefix again.
//
// The prefix does no harm to a daemon that refuses proxymap(8), such as virtual(8), which opens the table itself. But it breaks a command
// that runs as the calling user, so such places are left alone.

// proxySupport returns whether any program looks a parameter up through proxymap(8), and whether all of them tolerate the prefix.
func proxySupport(param string) (isUsed, isTolerated bool) {
	readers := catalog.Named(param).Readers
	isUsed = len(readers) == 0 // A parameter without listed readers is assumed to have ordinary ones.
	isTolerated = true
	for _, reader := range readers {
		switch reader.Proxy {
		case catalog.RunsAsCaller, catalog.OpensTooEarly:
			isTolerated = false
		case catalog.RefusesProxy:
			// This reader ignores the prefix, so it neither uses the copy nor fails.
		default:
			isUsed = true
		}
	}
	return isUsed, isTolerated
}

// usesOfCopy returns the uses of a table that no raft table replaces, and that a fallback copy can serve. It may add a note to the table;
// see canAddPrefix.
func (p *Plan) usesOfCopy(t *Table) []*Use {
	referrers := p.Baseline.Referrers()
	var uses []*Use
	for _, u := range t.Uses {
		isReplaced := t.RaftTable != "" && u.StaysBecause == ""
		// Postfix's own proxymap(8) opens the members of proxy:unionmap:{...}, so their lookups never reach the copy.
		isInProxiedCompound := u.mention != nil && u.mention.Compound != nil && u.mention.Compound.Proxied
		if isReplaced || isInProxiedCompound || u.IsCache {
			continue
		}

		// A name that results only from $name expansion cannot be edited. It counts if it has the prefix already.
		if u.mention == nil {
			if strings.Contains(u.Place.Expanded, "proxy:"+t.Name.String()) {
				uses = append(uses, u)
			}
			continue
		}

		// The value is read under its own parameter, and under each that refers to it. A reader that cannot have the prefix is no
		// obstacle if it can be given a separate list of tables.
		isUsed := false
		isTolerated := true
		for _, reader := range u.readers(t.Name, referrers[u.Place.Param]) {
			usesProxy, toleratesPrefix := proxySupport(reader.Param)
			isUsed = isUsed || usesProxy
			isTolerated = isTolerated && (toleratesPrefix || canGetOwnList(reader, u.Place))
		}
		if !isUsed {
			continue
		}
		if u.Proxied || isTolerated && p.canAddPrefix(t, u) {
			uses = append(uses, u)
		}
	}
	return uses
}

// canAddPrefix reports whether a place can be edited, and whether proxymap(8) can then open the table. It runs as mail_owner, whereas
// other daemons open their tables as root. If the file's mode is the obstacle, the table gets a note for the operator.
func (p *Plan) canAddPrefix(t *Table, u *Use) bool {
	// A plain -o option in master.cf cannot have white space in its value.
	if u.Place.Service != "" && strings.ContainsAny(observe.WithCommas(u.Place.Raw), " \t") {
		return false
	}
	owner := cmp.Or(p.Baseline.Value("mail_owner"), "postfix")
	if isUnreadableFor(t.Name.Map, owner) {
		t.AddNote(fmt.Sprintf("for a fallback copy, proxymap(8) must open it as the user %s: let that user's group read the file, "+
			"and repeat this command", owner))
		return false
	}
	return true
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
	return slices.DeleteFunc(p.usesOfCopy(t), func(u *Use) bool { return u.Proxied || u.mention == nil })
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
