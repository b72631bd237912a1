// The Gregorian calendar: months, weekdays, and the conversion between instants and dates.

package time

type Month int

const (
	January Month = 1 + iota
	February
	March
	April
	May
	June
	July
	August
	September
	October
	November
	December
)

type Weekday int

const (
	Sunday Weekday = iota
	Monday
	Tuesday
	Wednesday
	Thursday
	Friday
	Saturday
)

const (
	monthNames   = "January February March April May June July August September October November December "
	weekdayNames = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday "
)

// nameAt returns the name with this index in a list where a blank follows each name, or "" if there is none.
func nameAt(names string, index int) string {
	start := 0
	for end := 0; end < len(names); end++ {
		if names[end] == ' ' {
			if index == 0 {
				return names[start:end]
			}
			index, start = index-1, end+1
		}
	}
	return ""
}

func unnamed(kind string, n uint64) string {
	if n < 10 {
		return "%!" + kind + "(" + padded(int(n), 1) + ")"
	}
	return "%!" + kind + "(" + padded(int(n/10), 1) + padded(int(n%10), 1) + ")"
}

func (m Month) String() string {
	if m < January || m > December {
		return unnamed("Month", uint64(m))
	}
	return nameAt(monthNames, int(m)-1)
}

func (d Weekday) String() string {
	if d < Sunday || d > Saturday {
		return unnamed("Weekday", uint64(d))
	}
	return nameAt(weekdayNames, int(d))
}

// daysBefore returns the days from the zero time to the first of a month, which may be out of range.
func daysBefore(year int, month Month) int64 {
	// In years that begin in March, the leap day comes last.
	years, months := divide(int64(year)*12+int64(month-March), 12)
	cycles, years := divide(years, 400)
	return cycles*146097 + years*365 + years/4 - years/100 + (153*months+2)/5 - 306
}

func Date(year int, month Month, day, hour, min, sec, nsec int, loc *Location) Time {
	if loc == nil {
		panic("time: missing Location in call to Date")
	}
	days := daysBefore(year, month) + int64(day-1)
	return instant(days*86400+int64(hour*3600+min*60+sec-loc.offset), int64(nsec), nil).In(loc)
}

// days returns the days since the zero time and the seconds since midnight, in the zone of t.
func (t Time) days() (days, seconds int64) {
	_, offset := t.Zone()
	carry, _ := divide(t.nsec, 1e9)
	return divide(t.sec+carry+int64(offset), 86400)
}

func (t Time) Date() (year int, month Month, day int) {
	days, _ := t.days()
	year = int(days*400/146097) + 2
	for daysBefore(year, January) > days {
		year--
	}
	month = Month((days-daysBefore(year, January))/31 + 1)
	if daysBefore(year, month+1) <= days {
		month++
	}
	return year, month, int(days-daysBefore(year, month)) + 1
}

func (t Time) Clock() (hour, min, sec int) {
	_, seconds := t.days()
	return int(seconds / 3600), int(seconds / 60 % 60), int(seconds % 60)
}

func (t Time) Year() int       { year, _, _ := t.Date(); return year }
func (t Time) Month() Month    { _, month, _ := t.Date(); return month }
func (t Time) Day() int        { _, _, day := t.Date(); return day }
func (t Time) Hour() int       { hour, _, _ := t.Clock(); return hour }
func (t Time) Minute() int     { _, min, _ := t.Clock(); return min }
func (t Time) Second() int     { _, _, sec := t.Clock(); return sec }
func (t Time) Nanosecond() int { _, nsec := divide(t.nsec, 1e9); return int(nsec) }

func (t Time) Weekday() Weekday {
	days, _ := t.days()
	_, day := divide(days+int64(Monday), 7)
	return Weekday(day)
}

func (t Time) YearDay() int {
	days, _ := t.days()
	return int(days-daysBefore(t.Year(), January)) + 1
}

func (t Time) ISOWeek() (year, week int) {
	// A week belongs to the year of its Thursday.
	thursday := t.AddDate(0, 0, 3-int(t.Weekday()+6)%7)
	return thursday.Year(), (thursday.YearDay() + 6) / 7
}

func (t Time) AddDate(years, months, days int) Time {
	year, month, day := t.Date()
	hour, min, sec := t.Clock()
	return Date(year+years, month+Month(months), day+days, hour, min, sec, t.Nanosecond(), t.Location())
}
