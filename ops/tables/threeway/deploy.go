package threeway

// An apply writes what its file has changed, and keeps what others have changed. This file computes that result. "We" are the file:
//
//	base    current (theirs)   wanted (ours)   deployed
//	a 1     a 2                a 1             a 2
//	b 1     b 1                b 3             b 3
//	c 1     c 2                c 3             c 3
//
// Invariant: the result has every change of ours, so ours wins a conflict. The caller finds the conflicts, such as c, by checking whether
// the result overwrites a change of theirs, and then refuses it.

import (
	"time"

	"postraft/dict"
)

// Deployed returns the wanted item with those of their changes that do not conflict with ours.
func (i Items) Deployed(now time.Time) dict.Item {
	deployed := i.Wanted
	deployed.Permanent = deployedLayer(i.Base.Permanent, i.Current.Permanent, i.Wanted.Permanent)

	// A dated row without a note inherits the current one, so its note does not show whether we have changed the row.
	live := i.At(now)
	isSameRow := sameValue(live.Base.Temporary, live.Wanted.Temporary) && live.Base.Expires.Equal(live.Wanted.Expires)
	if isSameRow && live.Temporary().Theirs {
		deployed.Temporary = i.Current.Temporary
		deployed.Expires = i.Current.Expires
	}
	return deployed
}

// deployedLayer merges a permanent value and its note separately, unless one side has deleted the entry.
func deployedLayer(base, current, wanted dict.Layer) dict.Layer {
	keepsValue := sameValue(base, wanted)
	keepsNote := sameNote(base, wanted)
	if keepsValue && keepsNote {
		return current
	}
	if current.Value == nil || wanted.Value == nil {
		return wanted
	}
	deployed := wanted
	if keepsValue {
		deployed.Value = current.Value
	}
	if keepsNote {
		deployed.Note = current.Note
	}
	return deployed
}

// Deployed returns the wanted text with those of their changes that do not conflict with ours. If nobody can tell under which IF a rule
// belongs, all their changes conflict.
func (r *Rules) Deployed() []byte {
	if r.wanted.changesConditionsOf(r.base) || r.current.changesConditionsOf(r.base) {
		return r.wanted.source()
	}
	rules := r.orderedRules(func(id ruleID) *rule {
		haveWeChanged := !sameRule(r.base.find(id), r.wanted.find(id))
		if r.haveTheyChanged(id) && !haveWeChanged {
			return r.current.find(id)
		}
		return r.wanted.find(id)
	})
	deployed := join(rules)
	if !hasSameConditions(rules, parse(r.typ, deployed)) {
		return r.wanted.source()
	}
	return deployed
}
