package sourcesync

import (
	"testing"

	"postraft/fsm/packed"
	"postraft/ops/opstest"
)

// TestProposal_AppliesOnlyToItsBase ensures that a proposal yields the refused entries, and cannot revert a later change of its table.
func TestProposal_AppliesOnlyToItsBase(t *testing.T) {
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "t", opstest.Pairs("kept", "1", "renamed", "1"))
	wanted, err := packed.Build(opstest.Pairs("kept", "1", "new", "1"))
	if err != nil {
		t.Fatal(err)
	}
	before := node.FSM().State()
	base, _ := before.Table("t")
	refused := newProposal("t", base.Permanent(), wanted)
	if !refused.appliesTo(before) || packed.DigestOf(refused.importAt(before).Entries) != wanted.Digest() {
		t.Error("the proposal does not lead from its base to the refused entries")
	}

	opstest.Import(t, node, "t", opstest.Pairs("kept", "1", "renamed", "2"))
	if refused.appliesTo(node.FSM().State()) {
		t.Error("the proposal applies although its table has changed")
	}
	if newProposal("dropped", base.Permanent(), wanted).appliesTo(before) {
		t.Error("a proposal applies to a table that does not exist")
	}
}
