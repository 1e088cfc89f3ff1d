package main

// This file presents the standby copy to the proxymap server. The tables are read-only, and all of them count as stale.
//
// Invariant: a raft table answers "not found" only from a copy that is intact and within max_staleness, and only if the rule of
// package stale calls the miss harmless. Everything else that is unknown is an error, which the server answers with RETRY.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/pattern"
	"postraft/dict/stale"
	"postraft/fsm/standby"
	"postraft/proxy"
	"postraft/proxy/master"
)

var (
	errNotInStandby = fmt.Errorf("the agent is down, and the standby copy does not have this table: %w", dict.ErrRetry)
	errTooOld       = fmt.Errorf("the agent is down, and the standby copy is older than max_staleness: %w", dict.ErrRetry)
	errReadOnly     = fmt.Errorf("tables cannot change while the agent is down: %w", dict.ErrRetry)
	errNoRule       = errors.New("the agent had not read the main.cf of this Postfix instance, so any missing key may be a new recipient")

	errUnknownRecipient = fmt.Errorf("this relay is on standby, so its tables may be stale: %w", stale.ErrUnknownRecipient)
)

// A standbyFile is the result of opening the copy as root.
type standbyFile struct {
	file *standby.File // nil if err is set
	err  error
}

func openStandbyFile(dataDir string) standbyFile {
	file, err := standby.Open(dataDir)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w (master.cf needs --data-dir if the agent has another data directory)", err)
	}
	return standbyFile{file: file, err: err}
}

func (s standbyFile) close() {
	if s.err == nil {
		s.file.Close()
	}
}

// settings returns the agent's settings, even if the tables of the copy are damaged. They are empty if they cannot be read.
func (s standbyFile) settings() standby.Settings {
	if s.err != nil {
		return standby.Settings{}
	}
	settings, _ := s.file.Settings()
	return settings
}

// load parses the copy for the Postfix instance in configDir.
func (s standbyFile) load(configDir string) *standbyTables {
	if s.err != nil {
		return unavailableTables(fmt.Errorf("there is no standby copy: %w", s.err))
	}
	loaded, err := s.file.Load()
	if err != nil {
		return unavailableTables(fmt.Errorf("the standby copy is unusable: %w", err))
	}
	for name, fallbackCopy := range loaded.Fallbacks {
		loaded.Fallbacks[name] = fallbackCopy.WithCache()
	}
	rule := loaded.Rules[filepath.Clean(configDir)]
	targets := sync.OnceValue(func() stale.Targets { return rule.Targets(loaded.State) })
	return &standbyTables{copy: loaded, rule: rule, targets: targets}
}

// standbyTables implements proxy.Tables, proxy.MissChecker and proxy.Config.Catalog. It is immutable.
type standbyTables struct {
	unavailable error // why there is no copy; the other fields are nil if it is set

	copy    *standby.Copy
	rule    *stale.Rule // nil if the copy has none for this Postfix instance
	targets func() stale.Targets

	originals fallback.Originals // the SQL and LDAP tables that answer for raft tables while their servers work
}

func unavailableTables(reason error) *standbyTables {
	return &standbyTables{unavailable: reason}
}

// describe returns the report on a standby that uses these tables.
func (c *standbyTables) describe(since time.Time) master.Outage {
	if c.unavailable != nil {
		return master.Outage{Since: since, Problem: c.unavailable.Error()}
	}
	if c.rule == nil {
		return master.Outage{Since: since, Problem: errNoRule.Error()}
	}
	outage := master.Outage{Since: since, Confirmed: c.copy.Confirmed}
	outage.Gaps = strings.Join(c.rule.Gaps, ", ")
	outage.DefersNone = len(c.rule.Deciders) == 0 && len(c.rule.AccessLists) == 0 && c.rule.Unlisted == nil
	limit := c.copy.MaxStaleness
	for _, table := range c.copy.State.Each() {
		limit = dict.StricterLimit(limit, table.Settings.MaxStaleness)
	}
	if limit > 0 {
		outage.Expires = c.copy.Confirmed.Add(limit)
	}
	return outage
}

// CheckMiss implements proxy.MissChecker.
func (c *standbyTables) CheckMiss(_ string, miss stale.Miss) error {
	if c.rule == nil {
		if miss.RaftTable == "" || miss.IsAnsweredByServer(miss.RaftTable) {
			return nil // The answer has not depended on the agent.
		}
		return errNoRule
	}
	if len(c.rule.RejectsOrBounces(miss, c.copy.Fallbacks.Resolving(c.copy.State), c.targets)) > 0 {
		return errUnknownRecipient
	}
	return nil
}

// Table implements proxy.Tables.
func (c *standbyTables) Table(name string) proxy.Table {
	if c.unavailable != nil {
		return &standbyTable{unavailable: c.unavailable}
	}
	table, ok := c.copy.State.Table(name)
	if !ok {
		return &standbyTable{unavailable: errNotInStandby}
	}
	return &standbyTable{
		copy:      c.copy,
		name:      name,
		isPattern: dict.IsPattern(table.Type),
		noUTF8:    table.Settings.NoUTF8,
		maxAge:    dict.StricterLimit(c.copy.MaxStaleness, table.Settings.MaxStaleness),
	}
}

// Copies implements proxy.Config.Catalog.
func (c *standbyTables) Copies() fallback.Copies {
	if c.unavailable != nil {
		return nil
	}
	return c.copy.Fallbacks
}

// Originals implements proxy.Config.Catalog.
func (c *standbyTables) Originals() fallback.Originals {
	return c.originals
}

// standIns returns the raft tables that answer while an SQL or LDAP server is down, sorted.
func (c *standbyTables) standIns() []string {
	tables := slices.Collect(maps.Keys(c.originals))
	for _, fallbackCopy := range c.Copies() {
		tables = append(tables, fallbackCopy.RaftTable)
	}
	slices.Sort(tables)
	return tables
}

// IsOverridden implements proxy.Config.Catalog. A forced value does not count, because the standby would never see the sync that ends it.
func (c *standbyTables) IsOverridden(raftTable string, key []byte) bool {
	if c.unavailable != nil {
		return false
	}
	table, _ := c.copy.State.Table(raftTable)
	return table.HasTemporaryValue(key, hostClock{})
}

// IsDeletedDomain reports whether a key is a domain that was deleted from a raft table shortly before the agent stopped. The proxymap
// server defers it while the SQL or LDAP server of that table is down.
func (c *standbyTables) IsDeletedDomain(raftTable string, key []byte) bool {
	return c.unavailable == nil && c.copy.DeletedDomains.Has(raftTable, key)
}

// CompareAnswers implements proxy.Config.Catalog. It does nothing, because only the agent can have a fallback copy corrected.
func (c *standbyTables) CompareAnswers(_ fallback.Copy, _ []byte, _, _ fallback.Answer, _ error) {}

// IsContradicted implements proxy.Config.Catalog. The standby makes no lookups of its own, and the proxymap server remembers Postfix's.
func (c *standbyTables) IsContradicted(fallback.Copy, []byte, fallback.Answer) bool {
	return false
}

// IsLoginRefused implements proxy.Config.Catalog. Only the agent learns why a server fails.
func (c *standbyTables) IsLoginRefused(string) bool {
	return false
}

// State implements proxy.Config.Catalog.
func (c *standbyTables) State(raftTable string) (fallback.Tables, error) {
	if c.unavailable != nil {
		return nil, c.unavailable
	}
	if raftTable == "" {
		return c.copy.State, nil
	}
	_, _, err := c.Table(raftTable).Lookup(nil)
	return c.copy.State, err
}

// Rule implements proxy.Config.Catalog.
func (c *standbyTables) Rule(string) *stale.Rule {
	return c.rule
}

type standbyTable struct {
	refuseWrites
	unavailable error // why the table cannot answer; the other fields are zero if it is set

	copy      *standby.Copy
	name      string
	isPattern bool
	noUTF8    bool
	maxAge    time.Duration // zero means no limit
}

// The proxymap server finds these by type assertion. Without them, it would fold keys and match patterns differently than the agent.
var (
	_ dict.Folder      = (*standbyTable)(nil)
	_ dict.FlagReader  = (*standbyTable)(nil)
	_ dict.QuickReader = (*standbyTable)(nil)
)

// check returns an error if the table must not answer now.
func (t *standbyTable) check() error {
	// A copy from the future means that the clock was set back. Its age is then unknown.
	if t.maxAge > 0 && time.Since(t.copy.Confirmed).Abs() > t.maxAge {
		return errTooOld
	}
	return t.unavailable
}

// Lookup implements dict.Reader.
func (t *standbyTable) Lookup(key []byte) (value []byte, found bool, err error) {
	return t.LookupFlags(key, 0)
}

// LookupFlags implements dict.FlagReader.
func (t *standbyTable) LookupFlags(key []byte, flags dict.Flags) (value []byte, found bool, err error) {
	return t.lookupWithin(key, flags, math.MaxInt)
}

// LookupQuickly implements dict.QuickReader.
func (t *standbyTable) LookupQuickly(key []byte, flags dict.Flags) (value []byte, found bool, err error) {
	return t.lookupWithin(key, flags, pattern.InlineBudget)
}

// lookupWithin performs every lookup. The budget limits the steps of pattern matching; see fsm.State.LookupWithin.
func (t *standbyTable) lookupWithin(key []byte, flags dict.Flags, budget int) (value []byte, found bool, err error) {
	if err := t.check(); err != nil {
		return nil, false, err
	}
	return t.copy.State.LookupQuery(t.name, dict.Query{Key: key, Flags: flags, Budget: budget, Clock: hostClock{}})
}

// Next implements dict.Reader.
func (t *standbyTable) Next(after []byte) (key, value []byte, found bool, err error) {
	if err := t.check(); err != nil {
		return nil, nil, false, err
	}
	if t.isPattern {
		return nil, nil, false, fmt.Errorf("%w: a pattern table has no keys to list", dict.ErrConfig)
	}
	return t.copy.State.Next(t.name, after)
}

// Kind implements dict.Reader.
func (t *standbyTable) Kind() dict.Flags {
	if t.isPattern {
		return dict.Pattern
	}
	return dict.Fixed
}

// AppendFold implements dict.Folder.
func (t *standbyTable) AppendFold(dst, key []byte) []byte {
	return dict.AppendFoldAs(dst, key, t.noUTF8)
}

// hostClock decides when a ban is overdue. Only the agent knows the time on which the voters agree.
type hostClock struct{}

func (hostClock) Now() time.Time { return time.Now() }

// refuseWrites implements the writing methods of proxy.Table. They all fail, because the copy cannot change.
type refuseWrites struct{}

func (refuseWrites) Create(context.Context) error                 { return errReadOnly }
func (refuseWrites) Update(context.Context, []byte, []byte) error { return errReadOnly }
func (refuseWrites) Delete(context.Context, []byte) (bool, error) { return false, errReadOnly }
func (refuseWrites) DeleteIf(context.Context, []byte, []byte) (bool, error) {
	return false, errReadOnly
}
func (refuseWrites) WriteWithin() time.Duration { return 0 }
