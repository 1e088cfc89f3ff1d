package pattern

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern/internal/memsize"
)

type cidrTable struct {
	ipv4   addressRanges
	ipv6   addressRanges
	values [][]byte // by entry
}

// match implements table. A key that is not an address has no match. A binary search fits into any budget.
func (t *cidrTable) match(key []byte, _ dict.Flags, _ int) (int32, []byte, error) {
	parsed, ok := ParseAddress(key)
	if !ok {
		return noEntry, nil, nil
	}
	ranges := &t.ipv6
	if parsed.Is4() {
		ranges = &t.ipv4
	}
	index := ranges.find(newAddress(parsed))
	if index == noEntry {
		return noEntry, nil, nil
	}
	return index, t.values[index], nil
}

func (t *cidrTable) bytes() int64 {
	size := memsize.Of[cidrTable]() + t.ipv4.bytes() + t.ipv6.bytes() + memsize.Slice(t.values)
	for _, value := range t.values {
		size += memsize.Slice(value)
	}
	return size
}

// A cidrCondition is the pattern of a rule or an IF.
type cidrCondition struct {
	network netip.Prefix
	negated bool // the pattern matches the other addresses of the same family
}

// A cidrParser reads the text of cidr_table(5).
type cidrParser struct {
	diagnostics *dict.Diagnostics
	outline     *outlineBuilder
	conditions  []cidrCondition // by entry
	values      [][]byte        // by entry
}

func (p *cidrParser) parse(line int, text string) error {
	if err := p.parseEntry(line, text); err != nil {
		p.diagnostics.Warn(line, "%v", err)
	}
	return nil
}

func (p *cidrParser) parseEntry(line int, text string) error {
	if rest, ok := cutKeyword(text, "ENDIF"); ok {
		if strings.Trim(rest, dict.Blanks) != "" {
			return errors.New("garbage after ENDIF")
		}
		return p.outline.endIf()
	}
	rest, isIf := cutKeyword(text, "IF")
	pat, match := cutNegations(rest)
	value := ""
	if end := strings.IndexAny(pat, dict.Blanks); end >= 0 && !isIf {
		pat, value = pat[:end], strings.Trim(pat[end:], dict.Blanks)
	}
	if pat == "" {
		return errors.New("no address pattern")
	}
	network, err := parseNetwork(pat)
	if err != nil {
		return err
	}
	if value == "" && !isIf {
		return errors.New("no lookup result")
	}
	p.outline.add(line, text, isIf)
	p.conditions = append(p.conditions, cidrCondition{network: network, negated: !match})
	p.values = append(p.values, []byte(value))
	return nil
}

func (p *cidrParser) build(entries []entry) table {
	return &cidrTable{
		ipv4:   newAddressRanges(entries, p.conditions, true),
		ipv6:   newAddressRanges(entries, p.conditions, false),
		values: slices.Clone(p.values),
	}
}

// parseAddress parses an address as inet_pton(3) does.
func parseAddress(s string) (a netip.Addr, ok bool) {
	a, err := netip.ParseAddr(s)
	return a, err == nil && a.Zone() == "" // inet_pton does not accept zones
}

// parseNetwork parses address, address/bits, [address]/bits or [address/bits].
func parseNetwork(pat string) (network netip.Prefix, err error) {
	host, mask, hasMask := strings.Cut(pat, "/")
	if rest, ok := strings.CutPrefix(pat, "["); ok {
		inner, after, ok := strings.Cut(rest, "]")
		switch {
		case !ok:
			return network, fmt.Errorf("missing ']' character after %q", "["+rest)
		case after == "":
			host, mask, hasMask = strings.Cut(inner, "/")
		case after[0] == '/':
			host, mask, hasMask = inner, after[1:], true
		default:
			return network, fmt.Errorf("garbage after %q", "["+inner+"]")
		}
	}
	bits := 32
	if strings.Contains(host, ":") {
		bits = 128
	}
	if hasMask {
		if mask == "" || strings.Trim(mask, "0123456789") != "" {
			return network, fmt.Errorf("bad mask value in %q", host+"/"+mask)
		}
		n, err := strconv.Atoi(mask)
		if err != nil || n > bits {
			return network, fmt.Errorf("bad mask length in %q", host+"/"+mask)
		}
		bits = n
	}
	a, ok := parseAddress(host)
	switch {
	case !ok && hasMask:
		return network, fmt.Errorf("bad network value in %q", host+"/"+mask)
	case !ok:
		return network, fmt.Errorf("bad address pattern: %q", host)
	}
	network = netip.PrefixFrom(a, bits)
	if network != network.Masked() {
		return network, fmt.Errorf("non-null host address bits in %q, perhaps you should use %q instead", host+"/"+mask,
			network.Masked())
	}
	return network, nil
}
