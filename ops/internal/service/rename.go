package service

import (
	"bytes"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/service/people"
	"postraft/ops/tables"
)

// CheckRenamable returns an error unless a hash table has an entry. The key is not folded, because its case may be the very mistake.
func (s *Session) CheckRenamable(table string, key []byte) error {
	if err := s.RequireKey(table, key); err != nil {
		return err
	}
	if dict.IsPattern(s.TypeOf(table)) {
		return api.Errorf(api.Refused, "table %s has rules", table).Because(api.ReasonPatternTable)
	}
	if s.Item(table, key).Current().Value == nil {
		return api.Errorf(api.NotFound, "table %s has no entry %.200s", table, key)
	}
	return nil
}

// PlanRename returns the edits for Batch that give an entry another key, with its values, notes and expiry. The first adds the new key.
func (s *Session) PlanRename(table string, key, newKey []byte) ([]tables.Edit, error) {
	if err := s.CheckRenamable(table, key); err != nil {
		return nil, err
	}
	newKey = s.FoldKey(table, newKey)
	if len(newKey) == 0 || bytes.Equal(newKey, key) {
		return nil, api.Errorf(api.BadData, "enter a name that differs from the present one")
	}
	if err := s.RequireKey(table, newKey); err != nil {
		return nil, err
	}
	if s.Item(table, newKey).Current().Value != nil {
		return nil, api.Errorf(api.Exists, "nothing was saved: the entry %s already exists", newKey)
	}
	item := s.Item(table, key)
	return []tables.Edit{
		people.EditTo(api.Place{Table: table, Key: string(newKey)}, dict.Item{}, item),
		people.EditTo(api.Place{Table: table, Key: string(key)}, item, dict.Item{}),
	}, nil
}
