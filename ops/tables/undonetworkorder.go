package tables

// This file keeps the undo of a restore from reversing an order of cidr rules that somebody has chosen after the restore.
//
// The first matching rule of a cidr table wins. A rule is either an "item", which a put writes, or a "line" of the text, which an import
// writes. Items match before all lines, so an item that the undo brings back can hide a newer line:
//
//	before the restore           imported after the restore    a naive undo
//	item  10.0.0.0/8 REJECT      line  10.0.0.1 OK             item  10.0.0.0/8 REJECT
//	                             line  10.0.0.0/8 REJECT       line  10.0.0.1 OK         (never matches)
//
// The steps are:
//
//  1. Merge the rules in the form in which they are stored.
//  2. If the result has the wrong order, turn the old items into lines, and merge again. Lines can be placed anywhere.
//  3. If the order is still wrong, give up. The caller then leaves the table as it is.

import (
	"errors"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/threeway"
)

// errOrderReversed means that a merge would reverse an order of rules that was chosen after the restore.
var errOrderReversed = errors.New("the merge reverses the order of two rules")

// mergeNetworks returns a cidr table as it is after the undo. The part holds the three versions of the table: before the restore, after
// the restore, and current. The error is ErrChanged if the later changes cannot be merged.
func (p *Plan) mergeNetworks(part tablePart, reader *threeway.Reader) (networkMerge, error) {
	merge, err := p.mergeAndCheckOrder(part, reader)
	if !errors.Is(err, errOrderReversed) {
		return merge, err
	}

	asLines := part.withVersions(withItemsAsLines(part.before), withItemsAsLines(part.after))
	merge, err = p.mergeAndCheckOrder(asLines, reader)
	if errors.Is(err, errOrderReversed) {
		return networkMerge{}, changedError(part.name)
	}
	return merge, err
}

// mergeAndCheckOrder merges the rules once. It returns errOrderReversed if the result has the wrong order.
func (p *Plan) mergeAndCheckOrder(part tablePart, reader *threeway.Reader) (networkMerge, error) {
	merge, err := p.mergeNetworkRules(part, reader)
	if err != nil {
		return networkMerge{}, err
	}
	if !part.hasEditedText() {
		return merge, nil // Only an edit of the text can choose an order.
	}

	// Permanent lists both the items and the lines, in the order in which they match.
	rulesAfterRestore := part.after.Permanent()
	currentRules := part.current.Permanent()
	mergedRules := merge.table.Permanent()
	comparison, err := p.compareRules(dict.TypeCIDR, rulesAfterRestore, currentRules, mergedRules)
	if err != nil {
		return networkMerge{}, err
	}
	if !comparison.KeepsCurrentOrder() {
		return networkMerge{}, errOrderReversed
	}
	return merge, nil
}

// withItemsAsLines returns a cidr table as it would be after an export and an import: every permanent rule is a line. The order of the
// rules, their notes and the temporary rules stay the same.
func withItemsAsLines(table *fsm.Table) *fsm.Table {
	return withRuleNotes(table.Reimported(table.Permanent()), table)
}
