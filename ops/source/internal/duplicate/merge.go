package duplicate

// This file applies an edit of the original or of the duplicate to the settings in use.
//
// Those settings may differ from the original on purpose. So they carry a stamp, with a digest of each setting of the original that they were
// taken from. A setting counts as edited if the original no longer matches its digest:
//
//	            in the stamp   in use    in the original   result
//	password    old            old       new               new, because it was edited
//	hosts       db             replica   db                replica, which the operator has chosen
//
// Invariant: only an edit of the duplicate's own line turns secret_values off. A fallback copy would otherwise replicate passwords.

import (
	"bytes"
	"fmt"
	"slices"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/drivers"
	"postraft/ops/source/internal/tablecf"
)

// An edit is a change of an original, on its way into the settings in use.
type edit struct {
	driver   conn.Driver
	inUse    *tablecf.File // before the edit
	original *tablecf.File // after the edit
	names    []string      // the settings to take from the original
}

// merged returns the settings in use with the edit.
func (e edit) merged() *tablecf.File {
	file := e.inUse
	for _, name := range e.names {
		file = file.With(name, e.original.Get(name))
	}
	return file
}

func (e edit) changesAny(names ...string) bool {
	return slices.ContainsFunc(e.names, func(name string) bool { return slices.Contains(names, name) })
}

// MergeOriginal applies the edits of the original to current, which has the settings in use. It returns their new text, and the names of
// the edited ones. It refuses an edit by a user other than root that would give that user a right of the agent.
func (p Pair) MergeOriginal(current, original Version) (text []byte, edited []string, err error) {
	e, err := p.findEdit(current, original)
	if err != nil {
		return nil, nil, err
	}
	if err := p.checkRights(e); err != nil {
		return nil, nil, err
	}

	merged := e.merged()
	traits := e.driver.Traits()
	if p.Purpose == ForSource && e.changesAny(traits.Lookup...) {
		merged, err = renewDump(e.driver, e.inUse, merged)
		if err != nil {
			return nil, nil, fmt.Errorf("%s has a new query, but %w; put that query and a matching %s into %s",
				p.Original.Map, err, traits.Dump[0], p.Path)
		}
	}

	// The new text is that of the original, followed by the settings in which the agent differs from it.
	ownNames := tablecf.Differences(merged, e.original)
	return withSettings(withStamp(original, e.original), ownNames, merged), e.names, nil
}

// findEdit finds out which settings differ because somebody has edited the original.
func (p Pair) findEdit(current, original Version) (edit, error) {
	driver, err := drivers.Require(p.Original.Type)
	if err != nil {
		return edit{}, err
	}
	inUse, err := tablecf.Parse(p.Path, current.Text)
	if err != nil {
		return edit{}, err
	}
	inOriginal, err := tablecf.Parse(p.Original.Map, original.Text)
	if err != nil {
		return edit{}, err
	}

	e := edit{driver: driver, inUse: inUse, original: inOriginal}
	differing := tablecf.Differences(inOriginal, inUse)
	base, hasStamp := parseStamp(current.Text)
	switch {
	case hasStamp:
		digests := digestsOf(inOriginal)
		e.names = slices.DeleteFunc(differing, func(name string) bool { return digests[name] == base.Settings[name] })
	case original.Modified.After(current.Modified):
		// Without a stamp, any difference in a setting that Postfix knows may be an edit.
		e.names = slices.DeleteFunc(differing, func(name string) bool { return slices.Contains(e.driver.Traits().Dump, name) })
	default:
		// The original is the older file, so all differences are on purpose.
	}
	e.names = e.withoutProtected()
	return e, nil
}

// withoutProtected returns the names of an edit without those that must not be applied: one that turns secret_values off, and a new password
// for Postfix's account if the agent has an account of its own.
func (e edit) withoutProtected() []string {
	traits := e.driver.Traits()
	hasOwnAccount := e.inUse.Get(traits.Account) != e.original.Get(traits.Account) && !e.changesAny(traits.Account)
	return slices.DeleteFunc(slices.Clone(e.names), func(name string) bool {
		isOtherPassword := name == traits.Password && hasOwnAccount
		exposesSecrets := name == tablecf.SecretValues && e.inUse.IsYes(tablecf.SecretValues)
		return isOtherPassword || exposesSecrets
	})
}

// MergeDuplicate applies the change from one version of the duplicate to the next to current, which has the settings in use. It returns
// their new text.
func (p Pair) MergeDuplicate(current, before, after Version) ([]byte, error) {
	inAfter, err := tablecf.Parse(p.Path, after.Text)
	if err != nil {
		return nil, err
	}
	inBefore, err := tablecf.Parse(p.Path, before.Text)
	isEditedByHand := err == nil && haveSameStamp(before, after)
	if isEditedByHand {
		if bytes.Equal(current.Text, before.Text) {
			return after.Text, nil // The settings have nothing that the duplicate lacks.
		}
		return withSettings(current.Text, tablecf.Differences(inBefore, inAfter), inAfter), nil
	}

	// A migration has written the duplicate again from the present original, or the previous one was unusable. So it replaces the settings.
	inUse, err := tablecf.Parse(p.Path, current.Text)
	if err == nil && inUse.IsYes(tablecf.SecretValues) {
		return withSettings(after.Text, []string{tablecf.SecretValues}, inUse), nil
	}
	return after.Text, nil
}
