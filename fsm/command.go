package fsm

import (
	"encoding/binary"
	"reflect"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm/internal/history"
	"postraft/fsm/internal/wire"
)

// entryVersion is the first byte of every log entry.
const entryVersion = 1

// An ID identifies a session or a stage. It is random.
type ID [16]byte

// A WriteID identifies a command, so that a command that is proposed twice is applied once. Each start of a node begins
// a new session and numbers its commands from 1. A node proposes the next command only when the result of the last one
// is known.
type WriteID struct {
	Session ID
	Seq     uint64
}

// A Command changes the replicated state. Each log entry holds one.
type Command struct {
	ID     WriteID
	Origin Origin
	Body   Body
}

// A Body says what a command does. It is encoded as JSON, unless it is a compactBody.
//
// Which answers an uncommitted command would change, and how much memory a command needs, the program finds out by applying
// it to a copy of the state, see FSM.clone.
type Body interface {
	// apply carries out the command. It changes tables only with the methods of batch, which also write the history.
	apply(b *batch) Result
}

// bodies lists all types of Body. The position of a type is its number in the log, so a new type comes last.
//
// A node stops at a type or a field that it does not know. So a type that was released gets no new field, unless CommandLevel returns a new
// level for commands that use the field.
var bodies = [...]Body{(*Write)(nil), (*Create)(nil), (*Drop)(nil), (*Rename)(nil), (*Set)(nil), (*Expire)(nil),
	(*StageChunk)(nil), (*StageCommit)(nil), (*StageAbort)(nil), (*StageEdit)(nil), (*IfUnchanged)(nil), (*ExpireItems)(nil),
	(*Commit)(nil)}

// firstTypes is how many types of Body the first release has. Do not change it for a new type.
const firstTypes = 9

// Level is the highest level of commands that this program supports; it supports all lower levels too. The types of the
// first release have level 1. A leader refuses commands that one of the servers does not support.
const Level = baseLevel

// The levels, each named after what it has added.
const (
	noUTF8Level       = 2 // the setting NoUTF8
	stageEditLevel    = 3
	mustNotExistLevel = 3 // of a StageCommit with that field
	ifUnchangedLevel  = 4
	onProblemLevel    = 5 // the setting OnProblem
	itemsLevel        = 6 // notes, temporary values and single networks: StagePart.Type may be TypeItems
	commitLevel       = 7
	baseLevel         = 8 // the base of an apply: StagePart.Type may be TypeBase, and TableCommit has IfBase
)

// laterTypeLevels has the level of each type of Body after firstTypes.
var laterTypeLevels = [len(bodies) - firstTypes]int{stageEditLevel, ifUnchangedLevel, itemsLevel, commitLevel}

// CommandLevel returns the lowest level that supports an encoded command.
func CommandLevel(command []byte) int {
	number := int(command[1])
	level := 1
	if number >= firstTypes {
		level = laterTypeLevels[number-firstTypes]
	}
	if _, ok := bodies[number].(grownBody); ok {
		if c, err := DecodeCommand(command); err == nil {
			level = max(level, c.Body.(grownBody).level())
		}
	}
	return level
}

// A grownBody is a Body whose level depends on its fields.
type grownBody interface{ level() int }

// CommandLevel finds these by type assertion. Without that, a node of a lower level could get a command that it cannot apply.
var (
	_ grownBody = (*Create)(nil)
	_ grownBody = (*Set)(nil)
	_ grownBody = (*StageChunk)(nil)
	_ grownBody = (*StageCommit)(nil)
	_ grownBody = (*IfUnchanged)(nil)
	_ grownBody = (*Commit)(nil)
)

func (c *Create) level() int { return settingsLevel(c.Settings) }

func (c *Set) level() int { return levelIf(c.Change.OnProblem != nil, onProblemLevel) }

func (c *StageChunk) level() int {
	level := 1
	for _, part := range c.Parts {
		level = max(level, settingsLevel(part.Settings), levelIf(part.Type == TypeItems, itemsLevel),
			levelIf(part.Type == TypeBase, baseLevel))
	}
	return level
}

func settingsLevel(settings dict.Settings) int {
	return max(levelIf(settings.NoUTF8, noUTF8Level), levelIf(settings.OnProblem != "", onProblemLevel))
}

func (c *StageCommit) level() int { return levelIf(c.MustNotExist, mustNotExistLevel) }

func (c *IfUnchanged) level() int {
	if c.Then.Body == nil {
		return ifUnchangedLevel
	}
	return CommandLevel(EncodeCommand(&Command{Body: c.Then.Body}))
}

func (c *Commit) level() int {
	level := commitLevel
	for _, details := range c.Tables {
		level = max(level, levelIf(details.IfBase != "", baseLevel))
	}
	return level
}

func levelIf(used bool, level int) int {
	if used {
		return level
	}
	return 1
}

// A compactBody is a Body with an encoding of its own, because it is frequent or large.
type compactBody interface {
	Body
	size() int // estimated length when encoded, in bytes
	encode(dst []byte) []byte
	decode(d *wire.Decoder)
}

// These are found by type assertion too. Without that, they would be taken for JSON, and existing logs would be unreadable.
var (
	_ compactBody = (*Write)(nil)
	_ compactBody = (*StageChunk)(nil)
)

// Size estimates the length of the encoded command in bytes.
func (c *Command) Size() int {
	size := 64 + len(c.Origin.Node) + len(c.Origin.Author())
	if body, ok := c.Body.(compactBody); ok {
		size += body.size()
	}
	return size
}

// EncodeCommand returns the log entry for a command.
func EncodeCommand(c *Command) []byte {
	number := slices.IndexFunc(bodies[:], func(b Body) bool { return reflect.TypeOf(b) == reflect.TypeOf(c.Body) })
	dst := append(make([]byte, 0, c.Size()), entryVersion, byte(number))
	dst = binary.AppendUvarint(append(dst, c.ID.Session[:]...), c.ID.Seq)
	node := strings.TrimSuffix(c.Origin.Node+"/"+history.EncodeAuthor(c.Origin), "/")
	dst = append(wire.AppendBytes(dst, node), byte(c.Origin.Way))
	if body, ok := c.Body.(compactBody); ok {
		return body.encode(dst)
	}
	return append(dst, wire.JSON(c.Body)...)
}

// DecodeCommand decodes a log entry. Keys and values share memory with it. Any error is an ErrUnreadable.
func DecodeCommand(entry []byte) (c Command, err error) {
	d := wire.NewDecoder(entry)
	if version := d.Byte(); version != entryVersion {
		d.Fail("format version %d, but this program reads version %d", version, entryVersion)
	}
	number := int(d.Byte())
	if number >= len(bodies) {
		d.Fail("command %d is unknown: written by a newer version?", number)
		number = 0
	}
	copy(c.ID.Session[:], d.Take(uint64(len(c.ID.Session))))
	c.ID.Seq = d.Uint()
	node, author, _ := strings.Cut(string(d.Bytes()), "/")
	c.Origin.Node = node
	c.Origin.Token, c.Origin.User = history.DecodeAuthor(author)
	c.Origin.Way = Way(d.Byte())
	c.Body = reflect.New(reflect.TypeOf(bodies[number]).Elem()).Interface().(Body)
	if body, ok := c.Body.(compactBody); ok {
		body.decode(d)
	} else {
		d.JSON(d.Take(uint64(d.Len())), c.Body)
	}
	if d.Len() > 0 {
		d.Fail("%d trailing bytes: written by a newer version?", d.Len())
	}
	return c, d.Err()
}

// CheckCommand returns an ErrUnreadable if this program cannot decode the command.
func CheckCommand(command []byte) error {
	_, err := DecodeCommand(command)
	return err
}
