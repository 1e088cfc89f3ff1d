package wording

// After a change of name, mail for anna.berg@ is delivered to anna.lind@. A trace sees one recipient who loses mail, and another who
// gains it. But both are the same person, so a preview must not speak of a loss.

import (
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
)

// A Rename has the two addresses of a person who changes their name. The zero value stands for any other change.
type Rename struct {
	Old string
	New string
}

// WithoutLosses returns the effects without those losses of the old address that the new one makes up for.
func (r Rename) WithoutLosses(effects []api.Effect) []api.Effect {
	if r == (Rename{}) {
		return effects
	}
	var result []api.Effect
	for _, effect := range effects {
		effect.Now = r.withoutLoss(effect.Now)
		if effect.AfterExpiry != nil {
			effect.AfterExpiry = new(r.withoutLoss(*effect.AfterExpiry))
		}
		result = append(result, effect)
	}
	return result
}

func (r Rename) withoutLoss(shift api.Shift) api.Shift {
	shift.Loses = slices.DeleteFunc(slices.Clone(shift.Loses), func(loser string) bool {
		// A rename keeps an extension, as in anna.berg+team@.
		extension, hasOldUser := strings.CutPrefix(mailaddr.LocalPart(loser), mailaddr.LocalPart(r.Old))
		renamed := mailaddr.LocalPart(r.New) + extension + "@" + mailaddr.Domain(r.New)
		return hasOldUser && mailaddr.Domain(loser) == mailaddr.Domain(r.Old) && slices.Contains(shift.Recipients, renamed)
	})
	return shift
}
