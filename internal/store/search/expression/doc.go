// Package expression compiles and evaluates the expressions of APPLY and FILTER.
//
// The operators, from the lowest precedence to the highest:
//
//	||
//	&&
//	!
//	== != < <= > >=
//	+ -
//	* / %
//	^       associates to the right
//	+ -     as signs
//
// An operand is a number, a quoted string, NULL, a @property, a $parameter or a function call.
// Errors are of the type *katakv.Error.
//
// # Concurrency
//
// Values and compiled expressions are immutable.
package expression
