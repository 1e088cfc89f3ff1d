package hold

// Several jails of fail2ban can ban the same key at the same time, and so can a person. Each of them has its own hold on the key, with its
// own expiry. This file has sets of those holders.

import "slices"

// Holders is a set of those who have a hold on a key. Nil is the empty set. Besides jails, it can have the "manual holder": the zero Jail,
// which stands for anybody who runs a put with an expiry.
type Holders []Jail

// Manual returns the set that contains only the manual holder.
func Manual() Holders {
	return Holders{Jail{}}
}

// HasManual reports whether the set contains the manual holder.
func (s Holders) HasManual() bool {
	return slices.Contains(s, Jail{})
}

// With returns the union of two sets, and modifies neither.
func (s Holders) With(other Holders) Holders {
	union := slices.Clone(s)
	for _, holder := range other {
		if !union.contains(holder) {
			union = append(union, holder)
		}
	}
	return union
}

// Overlaps reports whether two sets have a holder in common.
func (s Holders) Overlaps(other Holders) bool {
	return slices.ContainsFunc(other, s.contains)
}

func (s Holders) contains(holder Jail) bool {
	return slices.ContainsFunc(s, func(member Jail) bool { return isSameHolder(member, holder) })
}

// isSameHolder reports whether a and b are both the manual holder, or both the same jail.
func isSameHolder(a, b Jail) bool {
	if a.Name == "" || b.Name == "" {
		return a.Name == b.Name
	}
	// Unlike ==, owns ignores the case of the host name, and a node that is unknown.
	return a.owns(Hold{Jail: b})
}
