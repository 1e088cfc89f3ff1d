package ldap

// The schema of a directory says how each attribute is compared, which a fallback copy must know. The root entry of the server names the
// entry that has it (RFC 4512, section 4.4).

import (
	"time"

	"postraft/ops/source/internal/queryshape"
)

// maxSchemaAge is how long a session keeps the schema. That of Active Directory has several hundred kilobytes.
const maxSchemaAge = time.Hour

// readSchema returns the schema, or the zero value if the server does not show it.
func (c *client) readSchema() (queryshape.Schema, error) {
	if time.Since(c.session.schemaReadAt) < maxSchemaAge {
		return c.session.schema, nil
	}
	names, err := c.valuesOf(entrySearch("", "subschemaSubentry"))
	if err != nil {
		return queryshape.Schema{}, err
	}

	// A server may hide its root entry, and still show the schema under OpenLDAP's name for it.
	query := entrySearch(append(names, "cn=Subschema")[0], "attributeTypes")
	query.filter = "(objectClass=subschema)"
	descriptions, err := c.valuesOf(query)
	if err != nil || len(descriptions) == 0 {
		return queryshape.Schema{}, err
	}
	c.session.schema = queryshape.ParseSchema(descriptions)
	c.session.schemaReadAt = time.Now()
	return c.session.schema, nil
}

// valuesOf returns the values that a search finds, or none if the server denies it.
func (c *client) valuesOf(query search) ([]string, error) {
	result, err := c.find(query)
	if isDenied(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var values []string
	for _, entry := range result.Entries {
		for _, attribute := range entry.Attributes {
			values = append(values, attribute.Values...)
		}
	}
	return values, nil
}
