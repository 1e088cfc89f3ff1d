package sourcesync

// If somebody revokes Postfix's SELECT privilege, its lookups fail although the server is up and its rows keep changing. The local copy
// must not answer then. This file tells a node whether its database login has been denied, from what the nodes report to the cluster.
//
// Only one node, the reader, synchronizes a table. The other nodes test their own configuration with a dry run, which stores nothing.
// A node whose query was denied reports a short hash of its login, so that no credentials are replicated.

// IsLookupDenied reports whether the server of a table denies a login (see source.Source.Login) the privilege to run Postfix's query.
func (c *Coordinator) IsLookupDenied(table, login string) bool {
	source := c.site.Load().sources[table]
	reader, hasReader := source.reader()
	if !hasReader || reader.Failure == nil || reader.DeniedLogin == "" || c.IsFenced(table) {
		return false
	}
	loginHash := loginHint(c.digestKey(), login)
	if reader.DeniedLogin == loginHash {
		return true
	}
	// The reader uses another login, so only this node's own dry run can tell.
	thisNode, definesSource := source.definer(c.node.ID())
	return definesSource && thisNode.DeniedDryRunLogin == loginHash
}
