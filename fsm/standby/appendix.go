package standby

// After a downgrade, the front end of the previous release must be able to read the standby copy. It refuses a JSON value with fields that
// it does not know, but it ignores whatever follows the values that it knows. So new settings are appended as another value:
//
//	in the base           the head, the whole rules, the serverSettings
//	in a journal record   the Settings, the serverSettings
//
// What follows the head is called the appendix. A stored copy may end after any of these values.

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/wire"
)

// serverSettings is the stored form of the fields of Settings that concern database servers.
type serverSettings struct {
	Originals      fallback.Originals      `json:"originals,omitempty"`
	DeletedDomains fallback.DeletedDomains `json:"deleted_domains,omitempty"`
}

// encodeServerSettings returns nil if there are none.
func (s *Settings) encodeServerSettings() []byte {
	if len(s.Originals) == 0 && len(s.DeletedDomains) == 0 {
		return nil
	}
	return wire.JSON(serverSettings{Originals: s.Originals, DeletedDomains: s.DeletedDomains})
}

// decodeServerSettings reads the next value, if there is one.
func (s *Settings) decodeServerSettings(in *json.Decoder) error {
	var stored serverSettings
	if err := in.Decode(&stored); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	s.Originals = stored.Originals
	s.DeletedDomains = stored.DeletedDomains
	return nil
}

// splitOffAppendix reduces the rules in the head to the fields that the head may have, and returns the appendix.
func (h *head) splitOffAppendix() snapshot.Appendix {
	servers := h.Settings.encodeServerSettings()
	if len(h.Settings.Rules) == 0 && servers == nil {
		return nil
	}
	appendix := slices.Concat(wire.JSON(h.Settings.Rules), servers)
	reduced := map[string]*stale.Rule{}
	for dir, rule := range h.Settings.Rules {
		reduced[dir] = &stale.Rule{Deciders: rule.Deciders, NoUTF8: rule.NoUTF8}
	}
	h.Settings.Rules = reduced
	return func(emit func(part []byte)) { emit(appendix) }
}

// mergeAppendix is the inverse of splitOffAppendix. The appendix of a stored copy may be empty.
func (h *head) mergeAppendix(appendix io.Reader) error {
	in := json.NewDecoder(appendix)
	var whole map[string]*stale.Rule
	err := in.Decode(&whole)
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		return err
	}
	h.Settings.Rules = whole
	return h.Settings.decodeServerSettings(in)
}

func encodeJournalSettings(settings Settings) []byte {
	return slices.Concat(wire.JSON(settings), settings.encodeServerSettings())
}

func decodeJournalSettings(encoded []byte) (Settings, error) {
	in := json.NewDecoder(bytes.NewReader(encoded))
	in.DisallowUnknownFields()
	var settings Settings
	if err := in.Decode(&settings); err != nil {
		return Settings{}, err
	}
	if err := settings.decodeServerSettings(in); err != nil {
		return Settings{}, err
	}
	return settings, nil
}
