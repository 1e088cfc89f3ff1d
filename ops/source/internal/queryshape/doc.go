// Package queryshape is the only reader of the text of an SQL query or an LDAP filter. It finds out how that text uses the lookup key.
//
// A fallback copy answers for a database that is down. It cannot have asked for every key, so it infers the answer for keys that are in
// no row. That needs a proof that the query only compares the key, or its parts, for equality with columns that the copy has read:
//
//	SELECT goto FROM alias WHERE address = '%s'          finds only the keys in the column "address"
//	SELECT goto FROM alias WHERE REVERSE(address) = '%s' finds keys that are in no column
//
// The package has a short list of the forms that keep the proof. Any other use of the key gives a doubt, which is a sentence that says
// why there is no proof. With a doubt, a copy answers only the keys that it has asked.
//
// The analysis has two stages. A Shape is what the text alone shows, such as the names of its tables. With the server's description of
// those tables, it yields a Plan, which has the columns to read and the doubt, if there is one.
//
// The other terms are:
//
//	mark       one byte that stands for the key, a part of it, or a column; comments show it as <%u> or <base>
//	form       one text that an expression can yield: <%u>@<base> for CONCAT('%u', '@', base)
//	value      all forms of an expression: COALESCE(alias, 'nobody') has two
//	relation   the columns of a table or of a query's result, each with its value
//	scope      the tables and columns that one SELECT can name
//	use        one occurrence of a table in a query
//	role       why a copy reads a column: Name if it is compared with the key, and Watched if a change of it matters
//	path       a column through which a key, or a row of another use, selects rows: address in address = '%s'
package queryshape
