package dict

import "strings"

// RaftType is the maptype of replicated tables. Postfix names them proxy:raft:NAME.
const RaftType = "raft"

// TokenTable is the raft table with the tokens of the API. Only operators may use it.
const TokenTable = "postraft.tokens"

// DeferTable is the name of the defer lookup, which package stale explains. Postfix opens it like a raft table, but it is answered from code
// and has no entries. No raft table can be created under this name.
const DeferTable = "postraft.defer"

// IsDeferLookup reports whether the maptype:mapname of a table, with or without "proxy:", is that of the defer lookup.
func IsDeferLookup(table string) bool {
	return TrimProxy(table) == RaftType+":"+DeferTable
}

// IsReserved reports whether a raft table belongs to postraft itself. Postfix and the holders of tokens never see such a table.
func IsReserved(table string) bool {
	return table == TokenTable
}

// Types of raft tables. The keys of TypeHash are fixed strings, those of the others are patterns (see package pattern).
const (
	TypeHash   = "hash"
	TypeCIDR   = "cidr"
	TypeRegexp = "regexp"
	TypePCRE   = "pcre"
)

// IsPattern reports whether tables of this type hold patterns.
func IsPattern(typ string) bool { return typ == TypeCIDR || typ == TypeRegexp || typ == TypePCRE }

// MaxNameLen is the longest name of a raft table in bytes.
const MaxNameLen = 128

// A Name is a table as main.cf names it: maptype:mapname.
type Name struct{ Type, Map string }

// ParseName splits s at its first colon. A name without one is an error.
func ParseName(s string) (Name, error) {
	typ, m, ok := strings.Cut(s, ":")
	if !ok || typ == "" {
		return Name{}, Invalidf("parse table name %q: want maptype:mapname", s)
	}
	return Name{typ, m}, nil
}

func (n Name) String() string { return n.Type + ":" + n.Map }

// MarshalText implements encoding.TextMarshaler.
func (n Name) MarshalText() ([]byte, error) { return []byte(n.String()), nil }

// TrimProxy removes "proxy:" from the beginning of s, as often as it occurs there. proxymap(8) does the same.
func TrimProxy(s string) string {
	for strings.HasPrefix(s, "proxy:") {
		s = s[len("proxy:"):]
	}
	return s
}

// TrimDebug removes "debug:" from the beginning of a table, as often as it occurs there. Since Postfix 3.11, that prefix
// logs the lookups in the table that follows, and changes no answer.
func TrimDebug(table string) string {
	for strings.HasPrefix(table, "debug:") {
		table = table[len("debug:"):]
	}
	return table
}

// CheckTableName returns an ErrBadSource if name is not valid for a raft table. Valid names have 1 to MaxNameLen
// characters of A-Z a-z 0-9 . _ -
func CheckTableName(name string) error {
	if name == "" || len(name) > MaxNameLen {
		return Invalidf("table name %q: want 1 to %d characters, not %d", name[:min(len(name), MaxNameLen)], MaxNameLen,
			len(name))
	}
	for i := 0; i < len(name); i++ {
		c := name[i]
		switch {
		case 'A' <= c && c <= 'Z', 'a' <= c && c <= 'z', '0' <= c && c <= '9', c == '.', c == '_', c == '-':
		default:
			return Invalidf("only A-Z a-z 0-9 . _ - are allowed in the table name %q", name)
		}
	}
	return nil
}

// CheckTableType returns an ErrBadSource if raft tables cannot have this type.
func CheckTableType(typ string) error {
	if typ != TypeHash && !IsPattern(typ) {
		return Invalidf("table type %q is not %s, %s, %s or %s", typ, TypeHash, TypeCIDR, TypeRegexp, TypePCRE)
	}
	return nil
}
