package tables

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"iter"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/opresult"
)

// A Precondition is what a caller expects of the tables. It is called with each plan, and returns an ErrChanged unless it holds. It
// reads through the plan, so it still holds when that is committed.
type Precondition func(*Plan) error

// IfAll combines preconditions. It ignores those that are nil, and returns nil if all are.
func IfAll(preconditions ...Precondition) Precondition {
	preconditions = slices.DeleteFunc(slices.Clone(preconditions), func(precondition Precondition) bool { return precondition == nil })
	if len(preconditions) == 0 {
		return nil
	}
	return func(p *Plan) error {
		for _, precondition := range preconditions {
			if err := precondition(p); err != nil {
				return err
			}
		}
		return nil
	}
}

// IfEntry returns a Precondition on one folded key or network. It holds if accept returns true for the current item.
func IfEntry(table string, key []byte, accept func(dict.Item) bool) Precondition {
	return func(p *Plan) error {
		current := p.Peek(table)
		p.dependOnKey(table, itemKey(current, key))
		if current != nil && current.Type == dict.TypeCIDR {
			p.dependOnText(table)
		}
		if !accept(changeset.ItemOfKey(current, key)) {
			return fmt.Errorf("table %s, key %.200q: %w", table, key, opresult.ErrChanged)
		}
		return nil
	}
}

// IfContent returns a Precondition on a whole table. It holds if accept returns true for the digest in fsm.TableInfo, which is empty if
// there is no table. For a caller that is limited to some domains, the digest covers only their keys.
func IfContent(table string, accept func(digest string) bool) Precondition {
	return func(p *Plan) error {
		digest := ""
		if current := p.Read(table); current != nil {
			digest = p.node.PartDigest(table, current).String()
		}
		return changedUnless(accept(digest), table)
	}
}

// IfPreview returns the Precondition that an operation still does to the same entries what an earlier dry run has shown. digest is
// the PreviewDigest of that run. Changes of other entries do not matter. For an empty digest, IfPreview returns nil.
func IfPreview(digest string) Precondition {
	if digest == "" {
		return nil
	}
	return func(p *Plan) error {
		for _, table := range p.Tables {
			table.dependOnChanges()
		}
		if PreviewDigest(p.Preview()) != digest {
			return fmt.Errorf("an entry of the preview: %w", opresult.ErrChanged)
		}
		return nil
	}
}

// PreviewDigest identifies the changes of a Plan.Preview.
func PreviewDigest(preview iter.Seq2[string, fsm.Change]) string {
	hash := sha256.New()
	var encoded []byte
	for table, change := range preview {
		// A duration gives another expiry each time that it is resolved, and a new network another rank.
		normalized := change.NewItem()
		normalized.Expires = time.Unix(0, 0)
		normalized.Permanent.Rank = 0
		normalized.Temporary.Rank = 0
		encoded = encoded[:0]
		for _, part := range [][]byte{[]byte(table), change.Key, change.OldItem().Encode(), normalized.Encode()} {
			encoded = binary.AppendUvarint(encoded, uint64(len(part)))
			encoded = append(encoded, part...)
		}
		hash.Write(encoded)
	}
	return hex.EncodeToString(hash.Sum(nil))
}

// IfNoChangeSince returns a Precondition on the history of a table after a raft index. It fails if matters returns true for one of those
// changes, or if the history does not reach back that far. Unlike the others, it is verified only when the plan is made.
func IfNoChangeSince(table string, index uint64, matters func(Event) bool) Precondition {
	return func(p *Plan) error {
		if changeset.VersionOf(p.Peek(table)) <= index {
			return nil
		}
		history := p.node.FSM().History()
		if refresh := history.LastRefresh(table); refresh.Index > index && matters(refresh) {
			return changedError(table)
		}
		events, completeAfter := history.Since(p.state, table, index)
		return changedUnless(completeAfter <= index && !slices.ContainsFunc(events, matters), table)
	}
}

func (o ImportOptions) preconditions(table string) []Precondition {
	var all []Precondition
	if o.Accept != nil {
		all = append(all, IfContent(table, o.Accept))
	}
	if o.IfVersion != nil {
		all = append(all, func(p *Plan) error {
			return changedUnless(changeset.VersionOf(p.Read(table)) == *o.IfVersion, table)
		})
	}
	if o.IfDigest != "" {
		all = append(all, ifDigest(table, o.IfDigest))
	}
	return all
}

// ifDigest accepts two digests, because a client has the one of the table's metadata, or computes that of an export. An export has only
// the permanent values.
func ifDigest(table, wanted string) Precondition {
	return func(p *Plan) error {
		current := p.Peek(table)
		if current != nil && current.Permanent().Digest().String() == wanted {
			p.dependOnPermanent(table)
			return nil
		}
		return IfContent(table, func(digest string) bool { return digest == wanted })(p)
	}
}

func changedUnless(holds bool, table string) error {
	if holds {
		return nil
	}
	return changedError(table)
}

func changedError(table string) error {
	return fmt.Errorf("table %s: %w", table, opresult.ErrChanged)
}
