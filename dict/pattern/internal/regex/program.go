package regex

import "postraft/dict/pattern/internal/memsize"

// code is the operation of an instruction.
type code uint8

const (
	iByte     code = iota // one byte that equals b after the bits of caseBit are set
	iSet                  // one byte of sets[x]
	iCount                // y bytes of sets[x]
	iSpan                 // the bytes of spans[x]; b is the greed, y the memoization row
	iSplit                // continue at the next instruction, then at x, or the reverse if b is lazy; y is the memoization row
	iJump                 // continue at x
	iOpen                 // a group begins: store the position in register x
	iClose                // group x ends; it began at the position in register y
	iAssert               // assertion b must be true
	iBackref              // text of group x; y is 1 to ignore case
	iMark                 // store the position in register x
	iLoop                 // end of a loop: back to x, or on if the position is still that in register y
	iProgress             // fail if the position is still that in register y
	iLook                 // run the subprogram after it, up to iEnd, as an assertion; then continue at x
	iAtomic               // the same for an atomic group
	iEnd                  // end of the subprogram of an iLook or iAtomic
	iBack                 // go back x bytes
	iFail
	iMatch
)

const (
	lookAgainst = 1  // operand b of an iLook whose subprogram must not match
	noRow       = -1 // operand y of a choice that is not memoized
	unbounded   = -1 // span.max without a limit
)

type inst struct {
	code    code
	b       byte
	caseBit byte // 0x20 if b is a lower case letter that also matches in upper case, otherwise 0
	x, y    int32
}

// A span matches up to max bytes of one set, as in .* or [0-9]{0,3}.
type span struct {
	set    int32 // index in Regex.sets
	max    int32
	follow int32 // index in Regex.sets of the bytes with which the rest of the program can begin
}

// A Regex is a compiled pattern. It is immutable. A Matcher runs it.
type Regex struct {
	prog   []inst
	sets   []set
	spans  []span
	size   int // see Size
	groups int // number of capturing groups
	regs   int // number of registers: start and end of each group, its start while it is open, and one for some loops
	rows   int // number of choices that can be memoized

	minLen  int   // no match is shorter
	first   int32 // index in sets of the bytes with which a match can begin
	leading int32 // index in sets of C if the pattern begins with C* or C+, otherwise -1

	posix       bool
	anchored    bool // matches only at the start of the key
	hasBackrefs bool
	emptyLoop   bool // a repeated part can match the empty string
}

// Size returns the length of the program with every repetition and alternative written out. The limits on patterns and
// tables use this measure because it does not change with the optimizations of a release.
func (re *Regex) Size() int { return re.size }

// Bytes returns the memory that the Regex occupies.
func (re *Regex) Bytes() int64 {
	return memsize.Of[Regex]() + memsize.Slice(re.prog) + memsize.Slice(re.sets) + memsize.Slice(re.spans)
}

// Groups returns the number of capturing groups.
func (re *Regex) Groups() int { return re.groups }

// accepts reports whether an iByte or iSet matches the key at pos.
func (re *Regex) accepts(in *inst, key []byte, pos int32) bool {
	if int(pos) >= len(key) {
		return false
	}
	if in.code == iByte {
		return key[pos]|in.caseBit == in.b
	}
	return re.sets[in.x].has(key[pos])
}
