package source

// This file applies an edit of an original or of its duplicate (duplicate.go) to the settings in use.
//
// Those settings may differ from the original on purpose, so a comparison of the two does not show what was edited. Their first line is
// therefore a comment with a stamp, which has a digest of each setting of the original that they were taken from. A setting counts as
// edited if the original no longer matches its digest:
//
//	            in the stamp   in use    in the original   result
//	password    old            old       new               new, because it was edited
//	hosts       db             replica   db                replica, which the operator has chosen
//
// Invariant: only an edit of the duplicate's own line turns secret_values off. A fallback copy would otherwise replicate passwords.

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const stampPrefix = "# postraft adopt has copied this version of the original: "

// A stamp describes one version of an original.
type stamp struct {
	Size     int64             `json:"size"`
	Modified int64             `json:"modified"` // in nanoseconds since 1970
	Settings map[string]string `json:"settings"` // a digest of each value, by name
}

// parseStamp returns the stamp of a duplicate. One that was written by hand, or by version 1.2, has none.
func parseStamp(text []byte) (found stamp, ok bool) {
	for line := range bytes.Lines(text) {
		if encoded, isStamp := bytes.CutPrefix(line, []byte(stampPrefix)); isStamp {
			err := json.Unmarshal(encoded, &found)
			return found, err == nil
		}
	}
	return stamp{}, false
}

// stampLine returns the comment that describes an original with the given settings.
func stampLine(original Version, settings map[string]string) string {
	current := stamp{
		Size:     int64(len(original.Text)),
		Modified: original.Modified.UnixNano(),
		Settings: digestsOf(settings),
	}
	encoded, _ := json.Marshal(current) // It cannot fail for this type.
	return stampPrefix + string(encoded) + "\n"
}

func digestsOf(settings map[string]string) map[string]string {
	digests := map[string]string{}
	for name, value := range settings {
		digests[name] = fmt.Sprintf("%.3x", sha256.Sum256([]byte(value)))
	}
	return digests
}

// withStamp returns the text of an original below its stamp. settings are those of that original.
func withStamp(original Version, settings map[string]string) []byte {
	text := stampLine(original, settings) + string(original.Text)
	return []byte(strings.TrimRight(text, "\n") + "\n")
}

// withSettings returns a text in which the named settings have other values. It appends them, because the last line for a name counts.
func withSettings(text []byte, names []string, values map[string]string) []byte {
	result := strings.TrimRight(string(text), "\n") + "\n"
	for _, name := range names {
		result += name + " = " + values[name] + "\n"
	}
	return []byte(result)
}

// MergeOriginal applies the edits of the original to current, which has the settings in use. It returns their new text, and the names of
// the edited ones.
func (d Duplicate) MergeOriginal(current, original Version) (text []byte, edited []string, err error) {
	inUse, err := parseFile(d.Original.Type, d.Path, current.Text)
	if err != nil {
		return nil, nil, err
	}
	inOriginal, err := parseFile(d.Original.Type, d.Original.Map, original.Text)
	if err != nil {
		return nil, nil, err
	}
	edited = withoutProtected(editedNames(current, original, inUse, inOriginal), inUse, inOriginal)

	merged := newFile(inUse.login) // This is a copy of the settings in use.
	for _, name := range edited {
		merged.settings[name] = inOriginal.settings[name]
	}
	if !d.isFallback && slices.ContainsFunc(edited, isQuerySetting) {
		if err := merged.renewDump(inUse); err != nil {
			return nil, nil, fmt.Errorf("%s has a new query, but %w; put that query and a matching %s into %s",
				d.Original.Map, err, dumpSetting(d.Original.Type), d.Path)
		}
	}

	// The new text is that of the original, followed by the settings in which the agent differs from it.
	ownNames := differingNames(merged.settings, inOriginal.settings)
	return withSettings(withStamp(original, inOriginal.settings), ownNames, merged.settings), edited, nil
}

// editedNames returns the settings that differ because somebody has edited the original. inUse and inOriginal are the two versions, parsed.
func editedNames(current, original Version, inUse, inOriginal *file) []string {
	differing := differingNames(inOriginal.settings, inUse.settings)
	base, hasStamp := parseStamp(current.Text)
	switch {
	case hasStamp:
		digests := digestsOf(inOriginal.settings)
		return slices.DeleteFunc(differing, func(name string) bool { return digests[name] == base.Settings[name] })
	case original.Modified.After(current.Modified):
		// Without a stamp, any difference in a setting that Postfix knows may be an edit.
		return slices.DeleteFunc(differing, isDumpSetting)
	default:
		return nil // The original is the older file, so the differences are on purpose.
	}
}

// withoutProtected removes the edits that must not be applied: one that turns secret_values off, and a new password for Postfix's
// account if the agent has an account of its own.
func withoutProtected(edited []string, inUse, inOriginal *file) []string {
	account, password := "user", "password"
	if inUse.kind == kindLDAP {
		account, password = "bind_dn", "bind_pw"
	}
	hasOwnAccount := inUse.settings[account] != inOriginal.settings[account] && !slices.Contains(edited, account)
	return slices.DeleteFunc(edited, func(name string) bool {
		isOtherPassword := name == password && hasOwnAccount
		exposesSecrets := name == secretValuesSetting && inUse.isYes(secretValuesSetting)
		return isOtherPassword || exposesSecrets
	})
}

// MergeDuplicate applies the change from one version of the duplicate to the next to current, which has the settings in use. It returns
// their new text.
func (d Duplicate) MergeDuplicate(current, before, after Version) ([]byte, error) {
	inAfter, err := parseFile(d.Original.Type, d.Path, after.Text)
	if err != nil {
		return nil, err
	}
	inBefore, err := parseFile(d.Original.Type, d.Path, before.Text)
	isEditedByHand := err == nil && isSameStamp(before, after)
	if isEditedByHand {
		if bytes.Equal(current.Text, before.Text) {
			return after.Text, nil // The settings have nothing that the duplicate lacks.
		}
		return withSettings(current.Text, differingNames(inBefore.settings, inAfter.settings), inAfter.settings), nil
	}

	// A migration has written the duplicate again from the present original, or the previous one was unusable. So it replaces the settings.
	inUse, err := parseFile(d.Original.Type, d.Path, current.Text)
	if err == nil && inUse.isYes(secretValuesSetting) {
		return withSettings(after.Text, []string{secretValuesSetting}, inUse.settings), nil
	}
	return after.Text, nil
}

// isSameStamp reports whether two versions of a duplicate were taken from one version of the original, or both have no stamp.
func isSameStamp(a, b Version) bool {
	first, _ := parseStamp(a.Text)
	second, _ := parseStamp(b.Text)
	return first.Modified == second.Modified && maps.Equal(first.Settings, second.Settings)
}

// differingNames returns the sorted names whose values differ. A missing setting equals an empty one.
func differingNames(a, b map[string]string) []string {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return a[name] == b[name] })
}

// dumpSettingNames returns the settings that select all entries, which only postraft knows.
func dumpSettingNames() []string {
	return []string{"dump_query", "dump_filter", "key_attribute", "key_prefix"}
}

func isDumpSetting(name string) bool {
	return slices.Contains(dumpSettingNames(), name)
}

// isQuerySetting reports whether a setting is a part of Postfix's query for one key.
func isQuerySetting(name string) bool {
	return slices.Contains([]string{"query", "query_filter", "select_function", "select_field", "table", "where_field",
		"additional_conditions"}, name)
}

// renewDump derives the query for all entries from a new query for one key. That fails if somebody has written the previous one by hand.
func (f *file) renewDump(previous *file) error {
	before, err := previous.withDerivedDump()
	if err != nil || len(differingNames(before, previous.settings)) > 0 {
		return errors.New("the query for all entries was written by hand")
	}
	after, err := f.withDerivedDump()
	if err != nil {
		return fmt.Errorf("it cannot be turned into a query for all entries: %w", err)
	}
	f.settings = after
	return nil
}

// withDerivedDump returns the settings of a file, in which those that select all entries are derived from its query.
func (f *file) withDerivedDump() (map[string]string, error) {
	lines, err := f.deriveDumpSettings()
	if err != nil {
		return nil, err
	}
	derived, err := parseFile(f.kind, "the derived query", []byte(lines))
	if err != nil {
		return nil, err
	}
	settings := maps.Clone(f.settings)
	for _, name := range dumpSettingNames() {
		settings[name] = derived.settings[name]
	}
	return settings, nil
}
