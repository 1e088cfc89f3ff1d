package queryshape

// This file makes the Plan of an LDAP search, which tells a fallback copy what to read. The plan treats entries like the rows of a table,
// and attributes like its columns. The members of groups are a second table, which is joined to the first by their DNs:
//
//	entries   cn=team   member: uid=ann
//	members   uid=ann   mail: ann@example.com
//
// When the address of that member changes, the join shows that the answer for "team" must be withdrawn.

import (
	"maps"
	"slices"
	"strings"
)

// maxGroupDepth is the number of levels of nested groups through which a changed member withdraws the answer for a group.
const maxGroupDepth = 16

// A Directory describes the server and the settings of an LDAP search.
type Directory struct {
	EntriesTable string // a name for the table of the entries that the filter may find
	MembersTable string // one for the entries that a group may refer to; empty without special_result_attribute

	MemberAttributes []string // special_result_attribute
	FollowsAliases   bool     // the setting "dereference" is not zero
	HidesAttributes  bool     // the account may search for one of Shape.TestedAttributes, but may not read it
	Schema           Schema
}

// PlanLDAP returns the plan for a shape from OfLDAP.
func (s Shape) PlanLDAP(directory Directory) Plan {
	entries := Use{Table: directory.EntriesTable, Columns: s.entryColumns(directory), Paths: s.search.paths.paths}
	plan := Plan{Matching: s.search.Matching, Uses: []Use{entries}}
	if directory.FollowsAliases {
		plan.doubt("its search follows aliases")
	}
	for _, attribute := range s.search.keyAttributes {
		plan.doubt(directory.Schema.doubtAbout(attribute))
	}
	if s.search.hasDomainInBase {
		// With a base such as o=%d, a key is found only if its domain is in some DN. Such a column is called a gate.
		plan.Gate = &Column{Table: directory.EntriesTable, Name: DNValuesColumn}
	}

	attributes := slices.Sorted(maps.Keys(entries.Columns))
	for _, attribute := range attributes {
		plan.ColumnTypes = append(plan.ColumnTypes, directory.Schema.matchingRuleOf(attribute))
	}

	// A plan is volatile if an answer can change although no watched attribute does. A copy does not read secrets, and cannot read hidden
	// attributes. The server derives a chain or a computed attribute from other entries.
	dependsOnUnread := s.HasSecretValues || s.search.testsUnread || directory.HidesAttributes
	dependsOnOtherEntries := s.search.followsChains || slices.ContainsFunc(attributes, directory.Schema.isComputed)
	plan.IsVolatile = dependsOnUnread || dependsOnOtherEntries

	if directory.MembersTable != "" {
		plan.Uses = append(plan.Uses, memberUses(directory, attributes)...)
		plan.IsVolatile = true // A member may be selected by a URL, or be nested more deeply.
	}
	return plan
}

// entryColumns returns the attributes to read. In a search that returns passwords, any of them may be the secret, whatever its name,
// unless it is compared with the key.
func (s Shape) entryColumns(directory Directory) map[string]Role {
	columns := map[string]Role{DNColumn: Watched | Unnamed}
	for name, role := range s.search.roles {
		if role&Name != 0 || !s.HasSecretValues {
			columns[name] = role
		}
	}
	for _, attribute := range directory.MemberAttributes {
		columns[strings.ToLower(attribute)] |= Watched
	}
	return columns
}

// memberUses returns a use of the table of members for each level of nesting. Each is joined to the one before it in Plan.Uses. The caller
// must append them directly after the use of the entries, which has the index 0.
func memberUses(directory Directory, attributes []string) []Use {
	columns := map[string]Role{}
	for _, name := range attributes {
		columns[name] = Watched
	}
	columns[DNColumn] |= Unnamed
	uses := make([]Use, maxGroupDepth)
	for depth := range uses {
		uses[depth] = Use{Table: directory.MembersTable, Columns: columns}
		parent := depth // This use gets the index depth+1 in Plan.Uses.
		for _, attribute := range directory.MemberAttributes {
			join := Path{Column: DNColumn, Parent: parent, ParentColumn: strings.ToLower(attribute)}
			uses[depth].Paths = append(uses[depth].Paths, join)
		}
	}
	return uses
}
