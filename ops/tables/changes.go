package tables

import (
	"cmp"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
)

// A Filter chooses changes. The zero value chooses all.
type Filter struct {
	Table    string
	Key      []byte        // needs Table
	By       string        // name of a token or a node
	Since    time.Duration // the greatest age
	NoCaches bool          // see fsm.Record.ByCache
	Limit    uint          // only so many of the newest
}

func (f Filter) matches(r *fsm.Record, now time.Time) bool {
	return (f.By == "" || f.By == r.Token || f.By == r.Node) && (f.Since == 0 || now.Sub(r.Time) <= f.Since) &&
		!(f.NoCaches && r.ByCache())
}

// Changes returns the changes of the visible tables, newest first.
func (n Node) Changes(f Filter, visible func(table string) bool) ([]fsm.TableRecord, error) {
	s, err := n.State()
	if err != nil {
		return nil, err
	}
	list, now := []fsm.TableRecord{}, time.Now()
	for _, table := range n.FSM().History().Names() {
		if !visible(table) || f.Table != "" && f.Table != table {
			continue
		}
		records, _ := n.FSM().History().Records(s, table)
		if f.Key != nil {
			records, _ = n.eventsOf(s, table, f.Key)
		}
		owns := n.Owner(table)
		for i := range slices.Backward(records) {
			r := &records[i]
			if !f.matches(r, now) || !r.Whole && !owns(r.Key) {
				continue
			}
			change := r.In(table)
			if table == dict.TokenTable { // its values have the hashes of tokens
				change.Record = new(*r)
				change.Old, change.New = nil, nil
			}
			list = append(list, change)
		}
	}
	slices.SortStableFunc(list, func(a, b fsm.TableRecord) int { return cmp.Compare(b.Index, a.Index) })
	if f.Limit > 0 {
		list = list[:min(f.Limit, uint(len(list)))]
	}
	return list, nil
}
