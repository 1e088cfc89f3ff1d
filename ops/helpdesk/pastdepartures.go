package helpdesk

import (
	"context"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/tables"
)

// maxChangesOfForward is how far the search for the start of a forward goes back. A forward is rarely changed that often.
const maxChangesOfForward = 20

// pastDepartures finds departures in the history, for one people.Directory.
type pastDepartures struct {
	desk *Desk

	// byIndex caches the result of at, because all addresses of a person lead to the same change.
	byIndex map[uint64]*people.PastDeparture
}

// behind implements people.Directory.PastDeparture. It goes back to the change that has started the latest forward of an alias.
func (p pastDepartures) behind(ctx context.Context, alias api.Place) *people.PastDeparture {
	records, err := p.desk.Changes(tables.Filter{Table: alias.Table, Key: []byte(alias.Key), NoCaches: true, Limit: maxChangesOfForward})
	if err != nil {
		return nil // The key is outside the caller's domains.
	}
	for _, record := range records {
		if !record.NewItem().IsTemporary() || record.Way != fsm.WayCommand {
			continue // The change has ended a forward, or has only restored one.
		}
		departure := p.at(ctx, record.Index)
		if departure != nil && (departure.Address == alias.Key || slices.Contains(departure.Aliases, alias.Key)) {
			return departure
		}
		if !record.OldItem().IsTemporary() {
			return nil
		}
	}
	return nil
}

// at returns the departure that the change at a raft index shows, or nil.
func (p pastDepartures) at(ctx context.Context, index uint64) *people.PastDeparture {
	if departure, isCached := p.byIndex[index]; isCached {
		return departure
	}
	records, err := p.desk.RecordsAt(index)
	if err != nil {
		return nil // The history has dropped the change in the meantime.
	}
	p.byIndex[index] = p.desk.PastChange(ctx, records).Departure()
	return p.byIndex[index]
}
