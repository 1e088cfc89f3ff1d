package fallbacks_test

import (
	"context"
	"testing"

	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/internal/feature/database/fallbacks"
	"postraft/proxy"
)

// fakeParts implements all of fallbacks.Parts. A test sets the functions that it expects to be called.
type fakeParts struct {
	*proxy.Server // only for Predict

	sources         func() map[string]source.Source
	rejectedSource  func(raftTable string) (edited source.Source, exists bool)
	migratedSources func() map[string]source.Source
	hasMirror       func(raftTable string) bool
	saveOriginals   func(originals fallback.Originals)
	isEmptied       func(raftTable string) bool
	fsm             func() *fsm.FSM
	state           func(raftTable string) (fallback.Tables, error)
	rule            func(instance string) *stale.Rule
	report          func(ctx context.Context, raftTable string, keys []string) (syncs uint64, err error)
	withhold        func(ctx context.Context, raftTable string, keys []string) error
	isReaderFailing func(raftTable string) bool
	isLoginRefused  func(raftTable string) bool
	useOf           func(c fallback.Copy) proxy.CopyUse
}

func newKeeper(p *fakeParts) *fallbacks.Keeper {
	keeper := fallbacks.New(nil)
	p.Server = proxy.New(proxy.Config{Catalog: keeper, NoEventLoop: true})
	keeper.Attach(fallbacks.Parts{Relay: p, Node: p, Readers: p, Proxy: p, Rules: p})
	return keeper
}

func (p *fakeParts) FallbackSources() map[string]source.Source {
	return p.sources()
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

func (p *fakeParts) State(raftTable string) (fallback.Tables, error) {
	return p.state(raftTable)
}

func (p *fakeParts) Rule(instance string) *stale.Rule {
	return p.rule(instance)
}

func (p *fakeParts) ReportToReader(ctx context.Context, raftTable string, keys []string) (syncs uint64, err error) {
	return p.report(ctx, raftTable, keys)
}

func (p *fakeParts) WithholdAnswers(ctx context.Context, raftTable string, keys []string) error {
	return p.withhold(ctx, raftTable, keys)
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

// TestKeeper_BeforeAttach ensures that the syncer may call a Keeper that has no parts yet. It does so when an agent starts while the table
// of a database is empty.
func TestKeeper_BeforeAttach(t *testing.T) {
	keeper := fallbacks.New(nil)
	keeper.Refresh()
	if keeper.PrefersOriginal("boxes") || len(keeper.Copies()) > 0 {
		t.Errorf("the keeper has the originals %v and the copies %v", keeper.Originals(), keeper.Copies())
	}
}
