package helpdesk

import (
	"bytes"
	"context"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
)

// CheckRenamable returns an error unless a hash table has an entry. The key is not folded, because its case may be the very mistake.
func (d *Desk) CheckRenamable(table string, key []byte) error {
	if err := d.RequireKey(table, key); err != nil {
		return err
	}
	if dict.IsPattern(d.TypeOf(table)) {
		return api.Errorf(api.Refused, "table %s has rules", table).Because(api.ReasonPatternTable)
	}
	if d.Item(table, key).Current().Value == nil {
		return api.Errorf(api.NotFound, "table %s has no entry %.200s", table, key)
	}
	return nil
}

// PlanRename returns the edits for Batch that give an entry another key; see people.Directory.PlanRename.
func (d *Desk) PlanRename(ctx context.Context, table string, key, newKey []byte) (people.Plan, error) {
	if err := d.CheckRenamable(table, key); err != nil {
		return people.Plan{}, err
	}
	newKey = d.FoldKey(table, newKey)
	if len(newKey) == 0 || bytes.Equal(newKey, key) {
		return people.Plan{}, api.Errorf(api.BadData, "enter a name that differs from the present one")
	}
	if err := d.RequireKey(table, newKey); err != nil {
		return people.Plan{}, err
	}
	if d.Item(table, newKey).Current().Value != nil {
		return people.Plan{}, api.Errorf(api.Exists, "nothing was saved: the entry %s already exists", newKey)
	}
	var plan people.Plan
	err := d.WithPeople(ctx, func(directory *people.Directory) error {
		plan = directory.PlanRename(api.Place{Table: table, Key: string(key)}, string(newKey))
		return nil
	})
	return plan, err
}
