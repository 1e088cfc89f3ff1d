package observe

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
)

// proxymap(8) opens only the tables that proxy_read_maps or proxy_write_maps approve, and a Postfix process exits if one of its
// tables is denied. A process keeps the tables with which it has started. So while a migration is under way, it approves both the
// previous and the new tables, through parameters of its own:
//
//	proxy_read_maps = $virtual_alias_maps $postraft_migration_read_maps
//	postraft_migration_read_maps = proxy:hash:/etc/postfix/virtual proxy:raft:virtual
//
// These temporary approvals are removed at the end. If they are present, an earlier migration is therefore unfinished. Settings hides
// them, so that a plan is the same whether or not that was the case.

// OnlyListsTables reports whether a parameter only lists tables, and causes no lookup in them. alias_database says which tables
// newaliases(1) builds, and the other two say which ones proxymap(8) may open.
func OnlyListsTables(param string) bool {
	return param == "alias_database" || slices.Contains(catalog.ApprovalParams(), param)
}

// Approvals has tables by the parameter that must approve them. They are written as in main.cf.
type Approvals map[string][]string

// Add adds a table, unless the parameter has it.
func (a Approvals) Add(param, table string) {
	if !slices.Contains(a[param], table) {
		a[param] = append(a[param], table)
	}
}

// hideTemporaryApprovals removes the temporary approvals from Parameters, and keeps their tables in TemporaryApprovals. WithoutApprovals gets
// each parameter whose line has to be cleaned, with the value that it should get. For a temporary parameter, that is the empty value.
//
// Only the unexpanded values are changed, because edits are derived from those.
func (s *Settings) hideTemporaryApprovals() {
	s.TemporaryApprovals = Approvals{}
	for _, parameter := range s.Parameters {
		if !slices.Contains(catalog.ApprovalParams(), parameter.Name) {
			continue
		}
		before, after, found := strings.Cut(parameter.Raw, "$"+catalog.TemporaryParam(parameter.Name))
		if found {
			withoutSeparator := before[:max(len(before)-1, 0)]
			parameter.Raw = withoutSeparator + after
			s.WithoutApprovals = append(s.WithoutApprovals, parameter)
		}
	}
	for _, param := range catalog.ApprovalParams() {
		if parameter := s.ByName[catalog.TemporaryParam(param)]; parameter != nil {
			s.TemporaryApprovals[param] = dict.Words(parameter.Raw)
			s.WithoutApprovals = append(s.WithoutApprovals, NewParameter(parameter.Name, ""))
			s.Parameters = slices.DeleteFunc(s.Parameters, func(other *Parameter) bool { return other == parameter })
		}
	}
}

// IsUnfinished reports whether an earlier migration has stopped halfway.
func (s *Settings) IsUnfinished() bool {
	return len(s.WithoutApprovals) > 0
}
