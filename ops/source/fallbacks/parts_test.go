package fallbacks_test

// This file has the fake agent for the other tests of this package. Each of its methods calls the field of the same name.

import (
	"context"
	"sync"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/source"
	"postraft/ops/source/dbsettings"
	"postraft/ops/source/fallbacks"
	"postraft/proxy"
)

// fakeParts implements all of fallbacks.Parts. A test sets the functions that it expects to be called.
type fakeParts struct {
	*proxy.Server // only for Predict
	logins        fakeLogins

	fallbackSources func() map[string]source.Source
	rejectedSource  func(raftTable string) (edited source.Source, exists bool)
	migratedSources func() map[string]source.Source
	hasMirror       func(raftTable string) bool
	saveOriginals   func(originals fallback.Originals)
	isEmptied       func(raftTable string) bool
	fsm             func() *fsm.FSM
	state           func(raftTable string) (fallback.Tables, error)
	rule            func(instance string) *stale.Rule
	reportToReader  func(ctx context.Context, raftTable string, keys []string) (syncs uint64, err error)
	withholdAnswers func(ctx context.Context, raftTable string, keys []string) error
	isReaderFailing func(raftTable string) bool
	isLoginRefused  func(raftTable string) bool
	useOf           func(c fallback.Copy) proxy.CopyUse
}

// fakeLogins implements fallbacks.Logins. The raft table "copy" is the only one whose login can be refused or untested.
type fakeLogins struct {
	mu           sync.Mutex // guards the fields below
	refusedSince time.Time  // zero unless the login is refused
	lastAttempt  dbsettings.Attempt
	isUntested   bool
	sharedWith   []string // the other tables with that login
}

func (l *fakeLogins) change(edit func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	edit()
}

func (l *fakeLogins) IsPasswordUntested(raftTable string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return raftTable == "copy" && l.isUntested
}

func (l *fakeLogins) RefusedSince(raftTable string) (since time.Time, isRefused bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusedSince, raftTable == "copy" && !l.refusedSince.IsZero()
}

func (l *fakeLogins) LastAttempt(string) dbsettings.Attempt {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastAttempt
}

func (l *fakeLogins) TablesWithSameLogin(raftTable string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]string{raftTable}, l.sharedWith...)
}

// newKeeper returns a Keeper that is attached to the fake, and to a real proxymap server without sockets.
func newKeeper(p *fakeParts) *fallbacks.Keeper {
	keeper := fallbacks.New(nil)
	p.Server = proxy.New(proxy.Config{Catalog: keeper, NoEventLoop: true})
	keeper.Attach(fallbacks.Parts{Relay: p, Node: p, Logins: &p.logins, Readers: p, Proxy: p, Rules: p})
	return keeper
}

func (p *fakeParts) FallbackSources() map[string]source.Source {
	return p.fallbackSources()
}

func (p *fakeParts) RejectedSource(raftTable string) (edited source.Source, exists bool) {
	return p.rejectedSource(raftTable)
}

func (p *fakeParts) MigratedSources() map[string]source.Source {
	return p.migratedSources()
}

func (p *fakeParts) HasMirror(raftTable string) bool {
	return p.hasMirror(raftTable)
}

func (p *fakeParts) SaveOriginals(originals fallback.Originals) {
	p.saveOriginals(originals)
}

func (p *fakeParts) IsEmptied(raftTable string) bool {
	return p.isEmptied(raftTable)
}

func (p *fakeParts) FSM() *fsm.FSM {
	return p.fsm()
}

func (p *fakeParts) BanClock() dict.Clock {
	return p
}

func (p *fakeParts) Now() time.Time {
	return time.Now()
}

func (p *fakeParts) State(raftTable string) (fallback.Tables, error) {
	return p.state(raftTable)
}

func (p *fakeParts) Rule(instance string) *stale.Rule {
	return p.rule(instance)
}

func (p *fakeParts) ReportToReader(ctx context.Context, raftTable string, keys []string) (syncs uint64, err error) {
	return p.reportToReader(ctx, raftTable, keys)
}

func (p *fakeParts) WithholdAnswers(ctx context.Context, raftTable string, keys []string) error {
	return p.withholdAnswers(ctx, raftTable, keys)
}

func (p *fakeParts) IsReaderFailing(raftTable string) bool {
	return p.isReaderFailing(raftTable)
}

func (p *fakeParts) IsLoginRefused(raftTable string) bool {
	return p.isLoginRefused(raftTable)
}

func (p *fakeParts) UseOf(c fallback.Copy) proxy.CopyUse {
	return p.useOf(c)
}
