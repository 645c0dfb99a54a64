package rollcall.sdk;

import org.jetbrains.annotations.NotNull;

/** Gets the newest value of something. A listener that is slower than the changes misses those in between. */
@FunctionalInterface
public interface Listener<T> {
  void on(@NotNull T value);
}
