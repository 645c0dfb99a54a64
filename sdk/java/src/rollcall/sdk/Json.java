package rollcall.sdk;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import java.net.ProtocolException;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/**
 * Reads and writes Gson's trees. A field that is missing or of another type reads as empty. Nothing uses reflection, so an
 * app's shrinker needs no rules for the SDK.
 */
final class Json {
  private Json() {}

  static JsonObject parse(String text) throws ProtocolException {
    try {
      return JsonParser.parseString(text).getAsJsonObject();
    } catch (JsonParseException | IllegalStateException e) {
      throw new ProtocolException("the answer is no JSON object: is this the address of a Rollcall node?");
    }
  }

  static JsonObject frame(String type) {
    JsonObject frame = new JsonObject();
    frame.addProperty("type", type);
    return frame;
  }

  static JsonArray array(Iterable<String> texts) {
    JsonArray array = new JsonArray();
    for (String text : texts) {
      array.add(text);
    }
    return array;
  }

  private static JsonPrimitive primitive(JsonObject from, String name) {
    JsonElement value = from.get(name);
    return value instanceof JsonPrimitive ? (JsonPrimitive) value : new JsonPrimitive("");
  }

  static String text(JsonObject from, String name) {
    return primitive(from, name).getAsString();
  }

  static String textOrNull(JsonObject from, String name) {
    return from.has(name) ? text(from, name) : null;
  }

  static long number(JsonObject from, String name) {
    JsonPrimitive value = primitive(from, name);
    return value.isNumber() ? value.getAsLong() : 0;
  }

  static boolean flag(JsonObject from, String name) {
    return primitive(from, name).getAsBoolean();
  }

  static Instant timeOrNull(JsonObject from, String name) {
    return from.has(name) ? OffsetDateTime.parse(text(from, name)).toInstant() : null;
  }

  static JsonElement copyOrNull(JsonObject from, String name) {
    return from.has(name) ? from.get(name).deepCopy() : null;
  }

  static JsonObject object(JsonObject from, String name) {
    JsonElement value = from.get(name);
    return value instanceof JsonObject ? (JsonObject) value : new JsonObject();
  }

  private static JsonArray elements(JsonObject from, String name) {
    JsonElement value = from.get(name);
    return value instanceof JsonArray ? (JsonArray) value : new JsonArray();
  }

  static List<JsonObject> objects(JsonObject from, String name) {
    List<JsonObject> objects = new ArrayList<>();
    for (JsonElement element : elements(from, name)) {
      if (element.isJsonObject()) {
        objects.add(element.getAsJsonObject());
      }
    }
    return objects;
  }

  static List<String> texts(JsonObject from, String name) {
    List<String> texts = new ArrayList<>();
    for (JsonElement element : elements(from, name)) {
      if (element.isJsonPrimitive()) {
        texts.add(element.getAsString());
      }
    }
    return Collections.unmodifiableList(texts);
  }

  static <E> E constant(E[] values, String text, E otherwise) {
    for (E value : values) {
      if (value.toString().equals(text)) {
        return value;
      }
    }
    return otherwise;
  }
}
