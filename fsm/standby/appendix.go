package standby

import (
	"encoding/json"
	"errors"
	"io"

	"postraft/dict/stale"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/wire"
)

// After a downgrade, the front end of version 1.3 must be able to read the copy. It refuses a head with fields that it does not know, but
// ignores the appendix of the head. So the head has only the parts of each rule that version 1.3 knows, and the appendix has the whole rules.

// splitOffRules reduces the rules in the head, and returns the appendix.
func (h *head) splitOffRules() snapshot.Appendix {
	if len(h.Settings.Rules) == 0 {
		return nil
	}
	whole := wire.JSON(h.Settings.Rules)
	reduced := map[string]*stale.Rule{}
	for dir, rule := range h.Settings.Rules {
		reduced[dir] = &stale.Rule{Deciders: rule.Deciders, NoUTF8: rule.NoUTF8}
	}
	h.Settings.Rules = reduced
	return func(emit func(part []byte)) { emit(whole) }
}

// restoreRules is the inverse of splitOffRules. A copy from version 1.3 has an empty appendix.
func (h *head) restoreRules(appendix io.Reader) error {
	var whole map[string]*stale.Rule
	err := json.NewDecoder(appendix).Decode(&whole)
	if errors.Is(err, io.EOF) {
		return nil
	}
	h.Settings.Rules = whole
	return err
}
