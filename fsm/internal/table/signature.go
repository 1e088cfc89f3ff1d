package table

// This file computes fingerprints of a table. Comparing two of them tells whether the table has changed, without comparing its entries.
// They differ in what they cover. For example, a ban of one hour changes ContentDigest, but not PermanentSignature.

import (
	"fmt"

	"postraft/dict"
	"postraft/fsm/packed"
)

// PermanentSignature returns a text that changes whenever a permanent value, the type or the key folding of the table does. In a cidr
// table it also covers the notes and the order of the networks. It is empty if t is nil.
func (t *Table) PermanentSignature() string {
	if t == nil {
		return ""
	}
	if t.Type != dict.TypeCIDR {
		return t.signature(t.Permanent().Digest())
	}
	digest := t.Digest()
	for network, item := range t.AnnotatedItems() {
		if item.Permanent.Value != nil {
			digest.AddHash(append(item.WithoutTemporary().Encode(), network...))
		}
	}
	return t.signature(digest)
}

// TextSignature returns a text that changes whenever the type or the text of a pattern table does. It is empty if t is nil.
func (t *Table) TextSignature() string {
	if t == nil {
		return ""
	}
	return t.signature(t.Digest())
}

func (t *Table) signature(digest packed.Digest) string {
	return fmt.Sprintf("%s,%t,%s", t.Type, t.Settings.NoUTF8, digest)
}

// ContentDigest returns a digest of what lookups see. Unlike Digest, it covers the single networks of a cidr table.
func (t *Table) ContentDigest() packed.Digest {
	digest := t.Digest()
	if t.networkRules() > 0 {
		networks := t.meta.items.Digest()
		digest.AddHash(networks[:])
	}
	return digest
}
