package baseline

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/stamp"
)

// Renames collects edits of the values of parameters, such as that of hash:/etc/postfix/virtual to proxy:raft:virtual. The offsets of all
// edits refer to the value as it is written, before any of them. They can thus be added in any order, but must not overlap.
type Renames map[*observe.Parameter][]maincf.Replacement

// Add replaces the word that names a table.
func (r Renames) Add(parameter *observe.Parameter, word *maincf.TableWord, name string) {
	r[parameter] = append(r[parameter], maincf.Replacement{From: word.From, To: word.To, Text: name})
}

// Remove deletes the bytes from one offset up to another from the unexpanded value of a parameter.
func (r Renames) Remove(parameter *observe.Parameter, from, to int) {
	r[parameter] = append(r[parameter], maincf.Replacement{From: from, To: to})
}

// RemoveWord removes the word that names a table, together with the separators before it.
func (r Renames) RemoveWord(parameter *observe.Parameter, word *maincf.TableWord) {
	r.Remove(parameter, len(strings.TrimRight(parameter.Raw[:word.From], dict.Separators)), word.To)
}

// RemoveReloadStamp removes a stamp, together with any pipemap that shields it, and with the separator before its mirror.
func (r Renames) RemoveReloadStamp(parameter *observe.Parameter, word *maincf.TableWord) {
	if word.Compound != nil && word.Compound.Text == stamp.Shielded(word.Text) {
		word = word.Compound
	}
	fromMirrorOn := strings.TrimLeft(parameter.Raw[word.To:], dict.Separators)
	startOfMirror := len(parameter.Raw) - len(fromMirrorOn)
	r.Remove(parameter, word.From, startOfMirror)
}

// EditedValues returns the raw values of the parameters with the new names.
func (r Renames) EditedValues() map[*observe.Parameter]string {
	values := map[*observe.Parameter]string{}
	for parameter, replacements := range r {
		slices.SortFunc(replacements, func(a, b maincf.Replacement) int { return cmp.Compare(a.From, b.From) })
		values[parameter] = strings.Trim(maincf.Replace(parameter.Raw, replacements), dict.Blanks)
	}
	return values
}

// rename makes some edits in the settings of the baseline. That outdates all earlier scans.
func (b *Baseline) rename(edits Renames) {
	for parameter, value := range edits.EditedValues() {
		b.Settings.Set(parameter, value)
	}
}
