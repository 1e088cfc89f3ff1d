package source

import (
	"context"

	"postraft/dict"
)

// A Copy is the duplicate of one of Postfix's files for a source.
//
// Deprecated: Use [Duplicate].
type Copy struct {
	Kind     string // mysql, pgsql or ldap
	Original string // the path of Postfix's file
}

func (c Copy) duplicate() Duplicate {
	return Duplicate{Original: dict.Name{Type: c.Kind, Map: c.Original}, Path: c.Original + CopySuffix}
}

// Update is [Duplicate.Update].
func (c Copy) Update() (updated Source, edited []string, err error) {
	return c.duplicate().Update()
}

// IsOutdated reports whether the original has an edit that the copy lacks. If the caller cannot read the original, any rewrite counts as
// one. The result is false if either file is missing.
func (c Copy) IsOutdated() bool {
	return c.duplicate().isOutdated()
}

// IsFallbackOutdated is like Copy.IsOutdated, for a source that IsFallback.
//
// Deprecated: Use [Duplicate.Update].
func (s Source) IsFallbackOutdated() bool {
	d, _ := s.Duplicate()
	return d.isOutdated()
}

// A Probe has the material for testing a Reading against Postfix.
//
// Deprecated: Use [KeySample].
type Probe = KeySample

// Probe looks for keys that a dump of an SQL or LDAP server may have missed.
//
// Deprecated: Use [Source.SampleKeys].
func (s Source) Probe(ctx context.Context, reading dict.Content) (Probe, error) {
	return s.SampleKeys(ctx, reading)
}
