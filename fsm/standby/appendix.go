package standby

// After a downgrade, the front end of the previous release must be able to read the standby copy. It refuses a JSON value with fields that
// it does not know, but it ignores whatever follows the values that it knows. So new settings are appended as another value:
//
//	in the base           the head, the whole rules, the serverSettings, the domainSettings, the subdomainSettings
//	in a journal record   the Settings, the serverSettings, the domainSettings, the subdomainSettings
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

// domainSettings is the stored form of what the defer lookup needs.
type domainSettings struct {
	Domains    map[string]*stale.Domains `json:"domains,omitempty"` // of each rule that has them
	NewDomains stale.NewDomains          `json:"new_domains,omitempty"`
}

// subdomainSettings is the stored form of stale.DomainPattern.DotSubdomains.
type subdomainSettings struct {
	Dotted map[string][]int `json:"dotted,omitempty"` // for each rule, the positions in stale.Domains.Patterns at which it is set
}

func subdomainSettingsOf(domainsByDir map[string]*stale.Domains) subdomainSettings {
	dotted := map[string][]int{}
	for dir, domains := range domainsByDir {
		for i, pattern := range domains.Patterns() {
			if pattern.DotSubdomains {
				dotted[dir] = append(dotted[dir], i)
			}
		}
	}
	return subdomainSettings{Dotted: dotted}
}

func (s subdomainSettings) applyTo(domainsByDir map[string]*stale.Domains) {
	for dir, domains := range domainsByDir {
		if domains == nil {
			continue
		}
		for i, pattern := range domains.Patterns() {
			pattern.DotSubdomains = slices.Contains(s.Dotted[dir], i)
		}
	}
}

// encodeAppended returns the values that follow the rules.
func (s *Settings) encodeAppended() []byte {
	servers := serverSettings{Originals: s.Originals, DeletedDomains: s.DeletedDomains}
	domains := domainSettings{Domains: map[string]*stale.Domains{}, NewDomains: s.NewDomains}
	for dir, rule := range s.Rules {
		if rule.Domains != nil {
			domains.Domains[dir] = rule.Domains
		}
	}
	return slices.Concat(wire.JSON(servers), wire.JSON(domains), wire.JSON(subdomainSettingsOf(domains.Domains)))
}

// decodeAppended reads the values that follow the rules, as far as they are stored.
func (s *Settings) decodeAppended(in *json.Decoder) error {
	var servers serverSettings
	if err := in.Decode(&servers); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	s.Originals = servers.Originals
	s.DeletedDomains = servers.DeletedDomains

	var domains domainSettings
	if err := in.Decode(&domains); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	var subdomains subdomainSettings
	if err := in.Decode(&subdomains); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	subdomains.applyTo(domains.Domains)
	s.NewDomains = domains.NewDomains
	for dir, rule := range s.Rules {
		if rule != nil {
			rule.Domains = domains.Domains[dir]
		}
	}
	return nil
}

// splitOffAppendix reduces the rules in the head to the fields that the head may have, and returns the appendix.
func (h *head) splitOffAppendix() snapshot.Appendix {
	appendix := slices.Concat(wire.JSON(h.Settings.Rules), h.Settings.encodeAppended())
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
	return h.Settings.decodeAppended(in)
}

func encodeJournalSettings(settings Settings) []byte {
	return slices.Concat(wire.JSON(settings), settings.encodeAppended())
}

func decodeJournalSettings(encoded []byte) (Settings, error) {
	in := json.NewDecoder(bytes.NewReader(encoded))
	in.DisallowUnknownFields()
	var settings Settings
	if err := in.Decode(&settings); err != nil {
		return Settings{}, err
	}
	if err := settings.decodeAppended(in); err != nil {
		return Settings{}, err
	}
	return settings, nil
}
