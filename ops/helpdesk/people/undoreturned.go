package people

// The departure of a successor also ends or redirects the forwards of those who have left before. Its undo restores these forwards, which
// is wrong for somebody who is back:
//
//	change 5   Ben leaves           ben@ forwards to cy@
//	change 8   Cy leaves            that forward ends
//	change 9   change 5 is undone   ben@ is Ben's again
//
// The undo of change 8 must give Cy's mail back, and leave Ben's alone. So this file takes such a forward out of the change to undo.
//
// Invariant: only the forward of an earlier departure is left out, and only if its address has come into use since.

import (
	"bytes"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// IsDepartureForward reports whether an alias has the note with which a departure marks its forwards.
func IsDepartureForward(alias dict.Item) bool {
	return addressInDepartureNote(alias.Temporary.Note) != ""
}

// AmenderFor returns the tables.Amender for the undo of a change. after has the tables just after it.
func (d *Directory) AmenderFor(change PastChange, after PastTables) tables.Amender {
	departure := change.Departure()
	if departure == nil {
		return AmendDeparture
	}
	hasReturned := map[string]bool{}
	for _, entry := range change.Entries {
		isOfPredecessor := IsDepartureForward(entry.Before) && addressInDepartureNote(entry.Before.Temporary.Note) != departure.Address
		if isOfPredecessor && d.hasComeIntoUse(entry.Key, after) {
			hasReturned[entry.Key] = true
		}
	}
	return func(earlier fsm.Change, current dict.Item) fsm.Change {
		if hasReturned[string(earlier.Key)] && IsDepartureForward(earlier.OldItem()) {
			return fsm.NewChange(earlier.Key, current, current)
		}
		return AmendDeparture(earlier, current)
	}
}

// hasComeIntoUse reports whether an address is live, and has other permanent entries than at some earlier time. Being live is not enough,
// because an address counts as live if the tables do not tell.
func (d *Directory) hasComeIntoUse(address string, since PastTables) bool {
	hasChanged := slices.ContainsFunc(d.tablesOfAddresses(), func(table string) bool {
		now := d.Item(table, []byte(address))
		return !bytes.Equal(since.permanent(table, address, now), now.Permanent.Value)
	})
	return hasChanged && d.isLive(permanentVersion, address)
}
