package helpdesk

// When a person leaves, which is called a departure, their addresses can be forwarded to a successor for a while. Each forward is a
// temporary alias, whose note names the person. If the note is missing, only the history can tell whose forward it is.
//
// This file searches the history of the alias, from the newest record to the oldest:
//
//	index 58   tom@ until May -> tom@ until June   The forward was extended, so the search continues.
//	index 41   no entry       -> tom@ until May    The forward was created, so the search ends.
//
// At each index, package people decides from all entries of that change whether it was a departure.

import (
	"context"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/tables"
)

// maxSearchedRecords limits the search in the history of one alias. A forward is rarely changed that often.
const maxSearchedRecords = 20

// A departureFinder finds departures in the history. It serves one request, and is not safe for concurrent use.
type departureFinder struct {
	desk *Desk // reads the history with the rights of the caller

	// cache has the results of departureAt by raft index, also the nil ones. All forwards of a person lead to the same index.
	cache map[uint64]*people.PastDeparture
}

func newDepartureFinder(desk *Desk) departureFinder {
	return departureFinder{desk: desk, cache: map[uint64]*people.PastDeparture{}}
}

// find returns the departure that has written the latest forward of an alias. It returns nil if the forward has another origin, such
// as a holiday, or if the history does not tell.
func (f departureFinder) find(ctx context.Context, alias api.Place) *people.PastDeparture {
	filter := tables.Filter{Table: alias.Table, Key: []byte(alias.Key), NoCaches: true, Limit: maxSearchedRecords}
	newestFirst, err := f.desk.Changes(filter)
	if err != nil {
		return nil // For example, the caller may not read the history of this key.
	}
	for _, record := range newestFirst {
		writesForward := record.NewItem().IsTemporary()
		isDirectWrite := record.Way == fsm.WayCommand // An undo or a restore only repeats a forward that is older.
		if !writesForward || !isDirectWrite {
			continue
		}
		departure := f.departureAt(ctx, record.Index)
		if departure != nil && includesAddress(departure, alias.Key) {
			return departure
		}
		createsForward := !record.OldItem().IsTemporary()
		if createsForward {
			return nil // Any older departure belongs to an earlier forward.
		}
	}
	return nil
}

// departureAt returns the departure that the change at a raft index was, or nil if it was another kind of change.
func (f departureFinder) departureAt(ctx context.Context, index uint64) *people.PastDeparture {
	if departure, isCached := f.cache[index]; isCached {
		return departure
	}
	records, err := f.desk.RecordsAt(index)
	if err != nil {
		return nil // For example, the history has dropped the change in the meantime.
	}
	departure := f.desk.PastChange(ctx, records).Departure()
	f.cache[index] = departure
	return departure
}

// includesAddress reports whether an address was one of the departed person's.
func includesAddress(departure *people.PastDeparture, address string) bool {
	return departure.Address == address || slices.Contains(departure.Aliases, address)
}
