// A type argument must satisfy its constraint.
package main

func Double[N ~int | ~float64](n N) N { return n + n }

func main() { println(Double("a")) }
