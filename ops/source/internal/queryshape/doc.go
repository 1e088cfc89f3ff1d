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
package queryshape
