package console

import (
	"fmt"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/role"
	"postraft/ops/internal/server/console/wording"
)

// After a change, every form redirects to a page with the parameter "done". This file builds the confirmation at the top of that page,
// which says what now happens to mail. It takes the change from the history, so a crafted link cannot make one up.

// maxUnfoldedSentences is how many sentences about mail a confirmation shows without a click.
const maxUnfoldedSentences = 4

// A confirmation describes the change that the caller has just made.
type confirmation struct {
	*changeView

	// Mail and MoreMail say what happens to mail now; a page folds the latter. Both are empty if that is not known, or has not changed.
	Mail      []string
	MoreMail  []string
	IsPartial bool // not all affected addresses were traced

	// Delays say why Postfix may not follow at once.
	Delays []string
}

// newConfirmation describes the caller's own change at the raft index in the parameter "done". It returns nil if there is none.
func newConfirmation(r *request) *confirmation {
	index := r.number("done")
	if index == 0 {
		return nil
	}
	records, err := r.Session.RecordsAt(index)
	if err != nil || records[0].Token != r.token().Name {
		return nil
	}

	effects, isPartial := r.Session.EffectsOf(r.Context(), records)
	sentences := append(describeRules(r, records), describeEffects(effects, records)...)
	unfolded := min(len(sentences), maxUnfoldedSentences)
	return &confirmation{
		changeView: newChangeView(r, records, 0),
		Mail:       sentences[:unfolded],
		MoreMail:   sentences[unfolded:],
		IsPartial:  isPartial,
		Delays:     delaysOf(r, records),
	}
}

// describeEffects returns a sentence for each effect, starting with the addresses whose own entries have changed.
func describeEffects(effects []api.Effect, records []fsm.TableRecord) []string {
	isChanged := map[string]bool{}
	for _, record := range records {
		isChanged[string(record.Key)] = true
	}
	twinDomains := wording.TwinDomains(effects)
	var direct, indirect []string
	for _, effect := range effects {
		if effect.SameAs != "" {
			continue
		}
		sentence := wording.Confirmation(effect)
		if domains := twinDomains[effect.Address]; domains != "" {
			sentence += " The same holds in " + domains + "."
		}
		if isChanged[effect.Address] {
			direct = append(direct, sentence)
		} else {
			indirect = append(indirect, sentence)
		}
	}
	return append(direct, indirect...)
}

// describeRules returns a sentence for each changed transport, and each changed rule about a sender. Neither gives mail other recipients,
// so no effect shows them. A change of many entries gets none.
func describeRules(r *request, records []fsm.TableRecord) []string {
	const maxRecords = 2 // A domain can have two spellings.
	if len(records) > maxRecords {
		return nil
	}
	roles := r.Session.Roles(r.Context())
	var sentences []string
	for _, record := range records {
		if isAboutTable(record) || !roles.IsConfigured(record.Table) || slices.Equal(record.Old, record.New) {
			continue
		}
		use := roles.Of(record.Table)
		switch {
		case use.Keys == catalog.SenderKeys && record.New == nil:
			sentences = append(sentences, fmt.Sprintf("Mail from %.100s no longer has a rule of its own.", record.Key))
		case use.Keys == catalog.SenderKeys:
			sentences = append(sentences, fmt.Sprintf("Mail from %.100s now gets “%.100s”, unless an earlier rule applies.", record.Key, record.New))
		case use.Role == catalog.Transport && record.New == nil:
			sentences = append(sentences, fmt.Sprintf("Mail for %.100s no longer has a route of its own.", record.Key))
		case use.Role == catalog.Transport:
			sentences = append(sentences, fmt.Sprintf("Mail for %.100s now has the route %.100s.", record.Key, record.New))
		}
	}
	return sentences
}

// delaysOf says whether smtpd(8) may keep rejecting what the first entries of a change have made valid.
func delaysOf(r *request, records []fsm.TableRecord) []string {
	for _, record := range records[:min(len(records), previewSize)] {
		if record.Old == nil && record.New != nil && role.IsDomain(string(record.Key)) && r.listsDomains(record.Table) {
			return []string{"A running SMTP server that has rejected an address of this domain may keep doing so until it exits or Postfix is reloaded."}
		}
		changes := slices.Values([]fsm.Change{record.Change})
		if warnings := r.Session.CachedRejectionWarnings(r.Context(), record.Table, changes); warnings != nil {
			return wording.Warnings(warnings)
		}
	}
	return nil
}
