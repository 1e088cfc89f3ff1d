package settings

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/cost"
)

// SlowTables returns a notice for each of the named tables, or of all, that would be much faster in its other form: a mirror instead of
// proxy:raft:, or the reverse. Mail flows either way, so these are no problems.
func SlowTables(site *model.Site, tables model.Tables, names []string) []string {
	var notices []string
	for _, inst := range site.Instances {
		for _, name := range inst.TableNames() {
			table := tables(name)
			if table == nil || !dict.IsPattern(table.Type) || len(names) > 0 && !slices.Contains(names, name) {
				continue
			}
			for _, u := range inst.Uses[name] {
				if notice := speedNotice(name, table, u); notice != "" && !slices.Contains(notices, notice) {
					notices = append(notices, notice)
				}
			}
		}
	}
	return notices
}

func speedNotice(name string, table *fsm.Table, u model.Use) string {
	lookups := cost.Lookups(u.Parameter)
	if lookups == 0 {
		return ""
	}
	rules, err := table.Rules()
	if err != nil {
		return "" // The audit reports rules that do not compile.
	}

	estimate := cost.Estimate{Lookups: lookups, Type: table.Type, Rules: rules.Len()}
	isProxied := dict.TrimProxy(u.Table) != u.Table
	switch {
	case isProxied && estimate.MirrorIsMuchFaster():
		target := estimate.Type + ":/var/lib/postraft-mirrors/" + name
		return fmt.Sprintf("%s would be much faster with a mirror of %s: %s; add %s=%s to the setting mirror in postraft.cf, "+
			"reload the agent, and replace %s by %s", u.Parameter, name, estimate, name, target, u.Table, target)
	case !isProxied && estimate.ProxyIsMuchFaster():
		return fmt.Sprintf("%s would be much faster with proxy:raft:%s than with its mirror %s: %s", u.Parameter, name, u.Table, estimate)
	default:
		return ""
	}
}
