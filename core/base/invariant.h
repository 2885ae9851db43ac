/* Assertions about the core's own state.
 *
 * They are evaluated in checked builds: the simulator, the sanitizers, and `make CHECKED=1`. In
 * other builds they are compiled and then discarded, so they cost nothing and cannot go out of
 * date. A condition must therefore have no side effects.
 *
 * An assertion states what this node's own code guarantees. What a peer has sent, or a storage has
 * returned, is input: check it, and return an error. */
#ifndef PH_BASE_INVARIANT_H
#define PH_BASE_INVARIANT_H

#ifndef PH_CHECKED
#define PH_CHECKED 0
#endif

/* Writes the place and the text to stderr, and aborts. */
[[noreturn]] void ph_assert_failed(const char *file, int line, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#define PH_ASSERT(condition) PH_ASSERTF(condition, "%s", #condition)
/* The same with a printf-style message in place of the condition's text. */
#define PH_ASSERTF(condition, ...) PH_VERIFYF(!PH_CHECKED || (condition), __VA_ARGS__)

/* The same, evaluated in every build: for functions that do nothing but check. The product calls
 * such functions behind `if (PH_CHECKED)`, and tests may always call them. */
#define PH_VERIFY(condition) PH_VERIFYF(condition, "%s", #condition)
#define PH_VERIFYF(condition, ...)                                                                 \
  ((condition) ? (void)0 : ph_assert_failed(__FILE__, __LINE__, __VA_ARGS__))

#endif
