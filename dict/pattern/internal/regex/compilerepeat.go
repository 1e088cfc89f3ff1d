package regex

func (c *compiler) repeat(n *node) {
	body := n.subs[0]
	switch {
	case n.max == 0:
	case n.greed == possessive && (body.op != opSet || n.max >= 0):
		plain := *n
		plain.greed = greedy
		c.subprogram(inst{code: iAtomic}, func() { c.node(&plain) })
	case body.op == opSet:
		c.repeatSet(n)
	default:
		c.repeatGroup(n)
	}
}

// repeatSet compiles the repetition of a single byte, which needs no choice for each round.
func (c *compiler) repeatSet(n *node) {
	members := n.subs[0].set
	if n.min == 1 {
		c.oneOf(members)
	}
	if n.min > 1 {
		c.emit(inst{code: iCount, x: c.setIndex(members), y: int32(n.min)})
		c.grow(n.min - 1)
	}
	if n.max == n.min {
		return
	}
	optional := span{set: c.setIndex(members), max: unbounded}
	if n.max >= 0 {
		optional.max = int32(n.max - n.min)
		c.grow(2*(n.max-n.min) - 1)
	}
	c.emit(inst{code: iSpan, b: byte(n.greed), x: int32(len(c.re.spans)), y: c.newRow()})
	c.re.spans = append(c.re.spans, optional)
}

func (c *compiler) repeatGroup(n *node) {
	body := n.subs[0]
	nullable := minLen(body) == 0
	if nullable && n.max != 1 {
		c.re.emptyLoop = true
	}

	// In glibc an optional round that is empty leaves the groups as the round before has set them. Back references could
	// tell an unset group from an empty one, so patterns that have them keep their empty rounds.
	skipEmpty := nullable && c.re.posix && !c.re.hasBackrefs
	required := n.min
	if skipEmpty && n.min > 1 && n.max != n.min {
		required = 1
	}
	for i := 0; i < required && c.err == nil; i++ {
		c.node(body)
	}

	if n.max >= 0 {
		var splits []int32
		for i := required; i < n.max && c.err == nil; i++ {
			splits = append(splits, c.split(n.greed))
			c.optionalRound(body, skipEmpty)
		}
		c.patch(splits...)
		return
	}

	split := c.split(n.greed)
	if nullable && !skipEmpty {
		start := c.newRegister()
		c.emit(inst{code: iMark, x: start})
		c.node(body)
		c.emit(inst{code: iLoop, x: split, y: start})
	} else {
		c.optionalRound(body, skipEmpty)
		c.emit(inst{code: iJump, x: split})
	}
	c.patch(split)
}

// optionalRound compiles one round of a repetition. With skipEmpty, the round fails if it matches no byte.
func (c *compiler) optionalRound(body *node, skipEmpty bool) {
	if !skipEmpty {
		c.node(body)
		return
	}
	start := c.newRegister()
	c.emit(inst{code: iMark, x: start})
	c.node(body)
	c.emit(inst{code: iProgress, y: start})
}
