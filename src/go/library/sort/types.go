// Sorting and searching of slices of int, float64 and string.

package sort

type IntSlice []int

func (x IntSlice) Len() int             { return len(x) }
func (x IntSlice) Less(i, j int) bool   { return x[i] < x[j] }
func (x IntSlice) Swap(i, j int)        { x[i], x[j] = x[j], x[i] }
func (x IntSlice) Sort()                { arrange(len(x), x.Less, x.Swap) }
func (x IntSlice) Search(value int) int { return SearchInts(x, value) }

func Ints(x []int)               { IntSlice(x).Sort() }
func IntsAreSorted(x []int) bool { return isArranged(len(x), IntSlice(x).Less) }

func SearchInts(a []int, x int) int {
	return Search(len(a), func(i int) bool { return a[i] >= x })
}

type Float64Slice []float64

func (x Float64Slice) Len() int                 { return len(x) }
func (x Float64Slice) Less(i, j int) bool       { return x[i] < x[j] || x[i] != x[i] && x[j] == x[j] }
func (x Float64Slice) Swap(i, j int)            { x[i], x[j] = x[j], x[i] }
func (x Float64Slice) Sort()                    { arrange(len(x), x.Less, x.Swap) }
func (x Float64Slice) Search(value float64) int { return SearchFloat64s(x, value) }

func Float64s(x []float64)               { Float64Slice(x).Sort() }
func Float64sAreSorted(x []float64) bool { return isArranged(len(x), Float64Slice(x).Less) }

func SearchFloat64s(a []float64, x float64) int {
	return Search(len(a), func(i int) bool { return a[i] >= x })
}

type StringSlice []string

func (x StringSlice) Len() int                { return len(x) }
func (x StringSlice) Less(i, j int) bool      { return x[i] < x[j] }
func (x StringSlice) Swap(i, j int)           { x[i], x[j] = x[j], x[i] }
func (x StringSlice) Sort()                   { arrange(len(x), x.Less, x.Swap) }
func (x StringSlice) Search(value string) int { return SearchStrings(x, value) }

func Strings(x []string)               { StringSlice(x).Sort() }
func StringsAreSorted(x []string) bool { return isArranged(len(x), StringSlice(x).Less) }

func SearchStrings(a []string, x string) int {
	return Search(len(a), func(i int) bool { return a[i] >= x })
}
