// Package nearmiss recognizes a mistyped mail domain, such as exmaple.com or example.con for example.com.
//
// A near miss differs from the intended domain by one typing error. That alone is not enough, because many real domains are that close
// to each other: gmail.com and ymail.com, live.de and live.be, o2.pl and op.pl. A warning about those would teach people to ignore it.
// So an error counts only where it is likelier than a real neighbour:
//
//   - In the public suffix, if the result is no public suffix (example.con), or lacks a letter (example.co).
//   - Anywhere in a long label, whose neighbours are rarely registered by others.
//   - In a label of medium length, except at its first letter, which people rarely mistype and brands often vary.
//   - In a short label, only if two letters are swapped or one is doubled.
//
// Numbered names, such as shop1.example and shop2.example, are never near misses of each other.
package nearmiss

import (
	"strings"

	"golang.org/x/net/publicsuffix"

	"postraft/dict/mailaddr"
)

// The lengths from which a label counts as medium and as long.
const (
	mediumLabel = 4
	longLabel   = 6
)

// A Search finds the addresses whose domain is a near miss of a hosted one. Its caller says what is hosted: an audit can list all
// domains, whereas a write has time only for a sample and a few lookups. All domains are in lower case.
type Search struct {
	// Candidates returns the domains with which a typed one is compared. A caller with too many looks up the spelling.Variants of typed.
	Candidates func(typed string) []string

	// IsMistake reports whether typed is foreign and candidate is hosted. It may be slow, because it is asked only about a resemblance.
	IsMistake func(typed, candidate string) bool

	// MaxDomains limits the distinct domains that are compared.
	MaxDomains int

	meant map[string]string // by domain: the hosted one that it resembles, or ""
}

// Suggest returns the address that was probably meant, or "" if nothing is wrong with its domain.
func (s *Search) Suggest(address string) string {
	localPart, typed := mailaddr.Split(address)
	hosted := s.meantBy(strings.ToLower(typed))
	if hosted == "" {
		return ""
	}
	return localPart + "@" + hosted
}

func (s *Search) meantBy(typed string) string {
	if hosted, isKnown := s.meant[typed]; isKnown || len(s.meant) == s.MaxDomains {
		return hosted
	}
	if s.meant == nil {
		s.meant = map[string]string{}
	}
	typed = strings.Clone(typed) // It may be a part of a long list, which the map would keep in memory.
	s.meant[typed] = ""
	for _, candidate := range Among(typed, s.Candidates(typed)) {
		if s.IsMistake(typed, candidate) {
			s.meant[typed] = candidate
			break
		}
	}
	return s.meant[typed]
}

// Among returns those of some domains of which typed is a near miss.
func Among(typed string, domains []string) []string {
	var meant []string
	for _, domain := range domains {
		if isNearMiss(typed, domain) {
			meant = append(meant, domain)
		}
	}
	return meant
}

func isNearMiss(typed, domain string) bool {
	mistake, isSingle := findTypo(typed, domain)
	if !isSingle || !strings.Contains(domain, ".") || withoutDigits(typed) == withoutDigits(domain) {
		return false
	}
	suffix, _ := publicsuffix.PublicSuffix(domain)
	suffixStart := len(domain) - len(suffix)
	if mistake.position >= suffixStart {
		return mistake.kind == omitted || !isPublicSuffix(typed[suffixStart:])
	}

	labelStart := strings.LastIndexByte(domain[:mistake.position], '.') + 1
	label, _, _ := strings.Cut(domain[labelStart:], ".")
	switch {
	case mistake.kind == swapped, mistake.kind == doubled, len(label) >= longLabel:
		return true
	case len(label) >= mediumLabel:
		return mistake.position > labelStart
	default:
		return false
	}
}

// isPublicSuffix reports whether domains can be registered directly below a name, such as "org" or "co.uk".
func isPublicSuffix(name string) bool {
	suffix, isRegistry := publicsuffix.PublicSuffix("any." + name)
	return isRegistry && suffix == name
}

// withoutDigits returns a name without the digits that number it. It keeps a digit between letters, as in examp1e.com.
func withoutDigits(name string) string {
	labels := strings.Split(name, ".")
	for i, label := range labels {
		labels[i] = strings.Trim(label, "0123456789")
	}
	return strings.Join(labels, ".")
}

type typo struct {
	kind     typoKind
	position int // of the first byte of the intended text that differs
}

type typoKind int

const (
	swapped typoKind = iota // two adjacent characters
	omitted
	doubled
	inserted
	replaced
)

// findTypo returns the error that turns intended into typed. isSingle is false if they are equal, or if it takes several errors.
func findTypo(typed, intended string) (mistake typo, isSingle bool) {
	position := 0
	for position < min(len(typed), len(intended)) && typed[position] == intended[position] {
		position++
	}
	got := typed[position:]
	want := intended[position:]

	mistake = typo{position: position}
	switch {
	case got == want:
		return typo{}, false
	case want != "" && got == want[1:]:
		mistake.kind = omitted
	case got != "" && got[1:] == want && position > 0 && got[0] == typed[position-1]:
		mistake.kind = doubled
	case got != "" && got[1:] == want:
		mistake.kind = inserted
	case len(got) != len(want):
		return typo{}, false
	case got[1:] == want[1:]:
		mistake.kind = replaced
	case got[0] == want[1] && got[1] == want[0] && got[2:] == want[2:]:
		mistake.kind = swapped
	default:
		return typo{}, false
	}
	return mistake, true
}
