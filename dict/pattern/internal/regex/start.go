package regex

// This file finds out where a match, or the rest of one, can begin. The Matcher skips all other positions.

// anchored reports whether n can match only at the start of the key.
func anchored(n *node) bool {
	switch n.op {
	case opAssert:
		return n.assert == atBegin
	case opCapture, opAtomic:
		return anchored(n.subs[0])
	case opCat:
		for _, sub := range n.subs {
			if anchored(sub) {
				return true
			}
			if w, ok := sub.width(); !ok || w > 0 {
				return false
			}
		}
	case opAlt:
		for _, sub := range n.subs {
			if !anchored(sub) {
				return false
			}
		}
		return true
	case opRepeat:
		return n.min > 0 && anchored(n.subs[0])
	}
	return false
}

// leadingRun returns C if n begins with an unbounded repetition of the set C. If such a pattern has no back references and
// fails at the start of a run of C, it also fails everywhere else in that run.
func leadingRun(n *node) (set, bool) {
	switch n.op {
	case opCapture, opCat:
		return leadingRun(n.subs[0])
	case opRepeat:
		if n.max < 0 && n.subs[0].op == opSet {
			return n.subs[0].set, true
		}
	}
	return set{}, false
}

// minLen returns a lower bound for the length of a match of n. It is 0 only if n can match without any byte.
func minLen(n *node) int {
	switch n.op {
	case opSet, opFail:
		return 1
	case opCapture, opAtomic:
		return minLen(n.subs[0])
	case opRepeat:
		if n.min == 0 {
			return 0 // The body of x{0} is never compiled, so no limit would bound repeated walks through it.
		}
		return min(n.min*minLen(n.subs[0]), maxProgram)
	case opCat:
		sum := 0
		for _, sub := range n.subs {
			sum += minLen(sub)
		}
		return min(sum, maxProgram)
	case opAlt:
		shortest := maxProgram
		for _, sub := range n.subs {
			shortest = min(shortest, minLen(sub))
		}
		return shortest
	}
	return 0
}

// maxFirstWalk limits the instructions that firstBytes visits. It also ends the walk in a loop that can be empty.
const maxFirstWalk = 256

// firstBytes returns a set of bytes such that the program, run from pc, fails at any other byte. It says nothing about the
// end of the key.
func (re *Regex) firstBytes(pc int32) set {
	var first set
	pending := []int32{pc}
	for visited := 0; len(pending) > 0; visited++ {
		if visited == maxFirstWalk {
			return anyByte()
		}
		pc := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		switch in := re.prog[pc]; in.code {
		case iByte:
			first.add(in.b)
			first.add(in.b &^ in.caseBit)
		case iSet, iCount:
			first.addSet(re.sets[in.x])
		case iSpan:
			first.addSet(re.sets[re.spans[in.x].set])
			pending = append(pending, pc+1)
		case iSplit, iLoop:
			pending = append(pending, pc+1, in.x)
		case iJump, iLook:
			pending = append(pending, in.x)
		case iOpen, iClose, iMark, iProgress, iAtomic:
			pending = append(pending, pc+1)
		case iAssert:
			switch assert(in.b) {
			case atEnd:
			case atEndNL, atLineEnd:
				first.add('\n')
			default:
				pending = append(pending, pc+1)
			}
		case iFail:
		default:
			return anyByte()
		}
	}
	return first
}
