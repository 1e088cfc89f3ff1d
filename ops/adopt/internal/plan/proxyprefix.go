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

// A fallback copy can answer only lookups that pass through proxymap(8), so its table gets the prefix "proxy:" wherever that is safe. The
// record lists those places, and the baseline of each later plan lacks the prefixes again.
//
// The prefix does no harm to a daemon that refuses proxymap(8), such as virtual(8): that opens the table itself. A command that runs as the
// calling user would fail, though.

// proxySupport returns whether any program looks a parameter up through proxymap(8), and whether all of them tolerate the prefix.
func proxySupport(param string) (isUsed, isTolerated bool) {
	readers := catalog.Named(param).Readers
	isUsed = len(readers) == 0
	isTolerated = true
	for _, reader := range readers {
		switch reader.Proxy {
		case catalog.RunsAsCaller, catalog.OpensTooEarly:
			isTolerated = false
		case catalog.RefusesProxy:
		default:
			isUsed = true
		}
	}
	return isUsed, isTolerated
}

// usesOfCopy returns the uses of a table that no raft table replaces, and that a fallback copy can serve.
func (p *Plan) usesOfCopy(t *Table) []*Use {
	referrers := p.Baseline.Referrers()
	var uses []*Use
	for _, u := range t.Uses {
		isReplaced := t.RaftTable != "" && u.StaysBecause == ""
		isAssembledByStock := u.mention != nil && u.mention.Compound != nil && u.mention.Compound.Proxied
		if isReplaced || isAssembledByStock || u.IsCache {
			continue
		}

		isUsed, isTolerated := false, true
		for _, reader := range u.readers(t.Name, referrers[u.Place.Param]) {
			used, tolerated := proxySupport(reader.Param)
			isUsed = isUsed || used
			isTolerated = isTolerated && (tolerated || canGetOwnList(reader, u.Place))
		}
		switch {
		case u.mention == nil:
			if strings.Contains(u.Place.Expanded, "proxy:"+t.Name.String()) {
				uses = append(uses, u)
			}
		case isUsed && (u.Proxied || isTolerated && p.canAddPrefix(t, u)):
			uses = append(uses, u)
		}
	}
	return uses
}

// canAddPrefix reports whether a place can be edited, and whether proxymap(8) can then open the table. Other daemons do that as root.
func (p *Plan) canAddPrefix(t *Table, u *Use) bool {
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
	isInGroup := strconv.Itoa(int(owner.Gid)) == account.Gid
	return strconv.Itoa(int(owner.Uid)) != account.Uid && info.Mode()&othersMayRead == 0 && (!isInGroup || info.Mode()&groupMayRead == 0)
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

// undoProxyPrefixes removes the recorded prefixes from the baseline. Their approvals stay until the way back.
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

// LosesPrefix reports whether a table that a migration has proxied is no longer proxied afterwards. Running processes still use it so.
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
