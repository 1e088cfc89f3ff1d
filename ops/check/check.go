// Package check finds the faults in lookup tables that make mail bounce, wait or escape a rule.
//
// [Site.Review] reports the problems that a change would introduce, and [Site.Audit] all that exist. Both work on immutable versions of the
// tables, and know nothing about clusters. [OpenOffline] does the same from plain files.
//
// # Method
//
// The role of a table follows from the parameters that name it. Mail for an existing address is traced with package route, before and after
// the change, and what has got worse without being asked for is a problem. Only what no trace can show has a rule of its own.
//
// Each step is a package below internal. Package engine runs them, on the description of the site in package model:
//
//   - lint finds keys that never match, and values that Postfix does not understand.
//   - aliases follows each alias to its recipients.
//   - effects traces the existing addresses of a domain that a catch-all, a route or a rule concerns.
//   - services asks each SMTP service whether it relays for strangers, and whether mail flows in and out.
//   - settings audits main.cf and master.cf.
//
// # Certainty
//
// A false alarm is worse than a miss, because it teaches people to ignore the reports. A problem is claimed only where this host is
// authoritative, and only if every table that the answer depends on could be read. What remains undecided is reported too, with the kind
// api.Unchecked.
package check

import (
	"context"

	"postraft/ops/api"
	"postraft/ops/check/internal/engine"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/offline"
	"postraft/ops/check/internal/settings"
)

type (
	// Tables returns a raft table by name, or nil if it does not exist.
	Tables = model.Tables

	// An Instance is one Postfix instance, or the equal ones of several relays.
	Instance = model.Description

	// A Relay is a node with an Instance.
	Relay = model.Relay

	// A Source is the source text of a table.
	Source = model.Source

	// A Change is a change of one or more tables.
	Change = engine.Change

	// A Report is the result of a review or an audit.
	Report = findings.Report

	// OfflineDirs says where the files of a site are.
	OfflineDirs = offline.Dirs

	// An Offline is one Postfix instance as plain files describe it. It needs no agent, and contacts no server.
	Offline = offline.Site
)

// A Site consists of Postfix instances, as one caller sees them. It is not safe for concurrent use.
type Site struct {
	site *model.Site
}

// NewSite returns a Site. sees reports whether the caller may see an entry of a raft table; nil means that it may see
// all of them, and the configuration too.
func NewSite(instances []Instance, sees func(table, key string) bool) *Site {
	return &Site{site: model.NewSite(instances, sees)}
}

// Checks reports whether the entries of a table have a role in which they can be checked.
func (s *Site) Checks(table string) bool {
	return s.site.Checks(table)
}

// Review returns the problems that a change introduces. When ctx ends, it counts the remaining entries as unchecked.
func (s *Site) Review(ctx context.Context, change Change) Report {
	return engine.Review(ctx, s.site, change)
}

// ReviewFully is like Review, but also reports what only an audit of the whole site would newly find after the change.
func (s *Site) ReviewFully(ctx context.Context, change Change) Report {
	return engine.ReviewFully(ctx, s.site, change)
}

// BlockedSenders returns the hosted domains whose users can no longer send mail after a change, neither after a login nor from mynetworks.
// It maps each to the relays that stop them. When ctx ends, it leaves the remaining relays out.
func (s *Site) BlockedSenders(ctx context.Context, change Change) map[string][]string {
	return engine.BlockedSenders(ctx, s.site, change)
}

// EmptiedDomains returns the sorted domains that are still hosted after a change which deletes all their recipients.
func (s *Site) EmptiedDomains(ctx context.Context, change Change) []string {
	return engine.EmptiedDomains(ctx, s.site, change)
}

// ReroutedAddresses returns a few existing addresses whose mail takes another way, because a change alters the transport of their domain.
func (s *Site) ReroutedAddresses(ctx context.Context, change Change) []string {
	return engine.ReroutedAddresses(ctx, s.site, change)
}

// Audit returns all problems of the named raft tables. Without names it covers the whole site, with the configurations and the
// files of the instances. When ctx ends, it counts the remaining entries as unchecked.
func (s *Site) Audit(ctx context.Context, tables Tables, names []string) Report {
	return engine.Audit(ctx, s.site, tables, names)
}

// AuditRaftTables is Audit for all that AuditFiles leaves out.
func (s *Site) AuditRaftTables(ctx context.Context, tables Tables) Report {
	return engine.AuditRaftTables(ctx, s.site, tables)
}

// AuditFiles is Audit for the configurations and the tables outside postraft.
func (s *Site) AuditFiles(ctx context.Context, tables Tables) Report {
	return engine.AuditFiles(ctx, s.site, tables)
}

// MirrorAdvice returns a notice for each of the named tables, or of all, that some program reads in an unsuitable form.
func (s *Site) MirrorAdvice(names []string) []string {
	return settings.MirrorAdvice(s.site, names)
}

// SlowTables returns a notice for each of the named tables, or of all, that would be much faster in its other form: a mirror instead of
// proxy:raft:, or the reverse. Mail flows either way, so these are no problems.
func (s *Site) SlowTables(tables Tables, names []string) []string {
	return settings.SlowTables(s.site, tables, names)
}

// UnlimitedCaches returns a notice for each of the named tables, or of all, in which Postfix keeps a cache that has no max-entries.
// suggested is the limit that the notice advises. It also points out the caches whose old entries are never removed.
func (s *Site) UnlimitedCaches(tables Tables, names []string, suggested int64) []string {
	notices := settings.UnlimitedCaches(s.site, tables, names, suggested)
	return append(notices, settings.UncleanedCaches(s.site, tables, names)...)
}

// OpenOffline reads the configuration and the directory of tables. Other files are read when they are needed. For a syntax error in
// the configuration, the error is an *api.Error whose Review has the problem.
func OpenOffline(ctx context.Context, dirs OfflineDirs) (*Offline, error) {
	return offline.Open(ctx, dirs)
}

// Merge returns the problems of several lists. One that several have appears once, with the relays of all.
func Merge(lists ...api.Problems) api.Problems {
	return findings.Merge(lists...)
}

// NotChecked returns the problem that a table was not checked. The empty name stands for the site.
func NotChecked(table, why, hint string) api.Problem {
	return findings.NotChecked(table, why, hint)
}

// LeftOut returns the problem that an audit has left out some entries, unless their count is 0.
func LeftOut(count int) api.Problems {
	return findings.LeftOut(count)
}
