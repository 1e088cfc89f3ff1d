package model

import (
	"slices"

	"postraft/dict"
	"postraft/ops/relays/mta"
)

// A Site consists of Postfix instances, as one caller sees them. It is not safe for concurrent use.
type Site struct {
	Instances []*Instance
	Uses      map[string]Uses // of all instances, by raft table

	// These are set only if the site is read from plain files instead of an agent.
	Offline *mta.Offline
	Sources map[string]*File // of the raft tables

	sees func(table, key string) bool
}

// NewSite returns a Site. sees reports whether the caller may see an entry of a raft table; nil means that it may see
// all of them, and the configuration too.
func NewSite(instances []Description, sees func(table, key string) bool) *Site {
	site := &Site{
		Uses: map[string]Uses{},
		sees: sees,
	}
	for _, described := range instances {
		inst := newInstance(described)
		site.Instances = append(site.Instances, inst)
		for table, uses := range inst.Uses {
			site.Uses[table] = append(site.Uses[table], uses...)
		}
	}
	return site
}

// Checks reports whether the entries of a table have a role in which they can be checked.
func (s *Site) Checks(table string) bool {
	return slices.ContainsFunc(s.Uses[table], Use.IsChecked)
}

// CanSee reports whether the caller may see an entry.
func (s *Site) CanSee(table, key string) bool {
	return !dict.IsReserved(table) && (s.sees == nil || s.sees(table, key))
}

// IsRestricted reports whether the caller may see only some entries, and nothing of the configuration.
func (s *Site) IsRestricted() bool {
	return s.sees != nil
}

// InstanceFiles has the loaded tables of some instances, by their type:path.
type InstanceFiles map[*Instance]map[string]*File

// WithFiles returns the site as an operator sees it, where the loaded tables of each instance count as raft tables.
func (s *Site) WithFiles(loaded InstanceFiles) *Site {
	if len(loaded) == 0 && s.sees == nil {
		return s
	}
	var instances []Description
	for _, inst := range s.Instances {
		own := loaded[inst]
		extended := inst.Description
		extended.RaftTable = func(table string) string {
			if name := dict.TrimProxy(table); own[name] != nil {
				return name
			}
			return inst.RaftTable(table)
		}
		instances = append(instances, extended)
	}
	site := NewSite(instances, nil)
	site.Offline = s.Offline
	site.Sources = s.Sources
	for i, inst := range s.Instances {
		site.Instances[i].Files = loaded[inst]
	}
	return site
}
