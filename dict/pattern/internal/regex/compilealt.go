package regex

// Alternatives that begin with the same bytes share the instructions for them: cat|dog|cow becomes c(at|ow)|dog. A list of
// hundreds of words then costs a few dozen comparisons at each position of the key.
const (
	maxSharedBytes = 4   // length of the shared beginning
	maxLookBack    = 256 // groups that are searched for one with the same first byte
)

// A branchGroup holds alternatives that begin with the same set.
type branchGroup struct {
	head     *node // nil if the only branch does not begin with a set
	branches [][]*node
}

func (c *compiler) alternation(n *node) {
	branches := make([][]*node, len(n.subs))
	for i, sub := range n.subs {
		branches[i] = n.subs[i : i+1]
		if sub.op == opCat {
			branches[i] = sub.subs
		}
	}
	c.branches(branches, 0)
}

// branches compiles alternatives from which a common beginning of shared bytes has been removed.
func (c *compiler) branches(branches [][]*node, shared int) {
	if len(branches) == 1 || shared == maxSharedBytes {
		c.choice(len(branches), func(i int) { c.sequence(branches[i]) })
		return
	}
	groups := groupBranches(branches)
	c.choice(len(groups), func(i int) {
		group := groups[i]
		if group.head == nil {
			c.sequence(group.branches[0])
			return
		}
		c.node(group.head)
		c.grow(len(group.branches) - 1)
		c.branches(group.branches, shared+1)
	})
}

// groupBranches sorts branches into groups, and removes the group's head from each.
func groupBranches(branches [][]*node) []branchGroup {
	var groups []branchGroup
	for _, branch := range branches {
		if len(branch) == 0 || branch[0].op != opSet {
			groups = append(groups, branchGroup{branches: [][]*node{branch}})
			continue
		}
		i := findGroup(groups, branch[0].set)
		if i < 0 {
			i = len(groups)
			groups = append(groups, branchGroup{head: branch[0]})
		}
		groups[i].branches = append(groups[i].branches, branch[1:])
	}
	return groups
}

// findGroup returns the group that a branch beginning with head may join, or -1. The order of alternatives decides which
// one matches, so a branch may overtake only those that cannot match at the same position.
func findGroup(groups []branchGroup, head set) int {
	for i := len(groups) - 1; i >= max(0, len(groups)-maxLookBack); i-- {
		other := groups[i].head
		if other != nil && other.set == head {
			return i
		}
		if other == nil || other.set.intersects(head) {
			break
		}
	}
	return -1
}

// choice emits count alternatives, which are tried in order. The function branch emits the instructions of one.
func (c *compiler) choice(count int, branch func(i int)) {
	var jumps []int32
	for i := 0; i < count-1 && c.err == nil; i++ {
		split := c.split(greedy)
		branch(i)
		jumps = append(jumps, c.emit(inst{code: iJump}))
		c.patch(split)
	}
	if c.err == nil {
		branch(count - 1)
	}
	c.patch(jumps...)
}
