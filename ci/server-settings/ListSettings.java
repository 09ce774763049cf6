import java.io.IOException;
import java.lang.annotation.Annotation;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Proxy;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Usage: ListSettings kafka|pulsar|bookie|kafka-defaults|pulsar-defaults RELEASE_LINE FILE
 *
 * <p>Appends the name, type or default, and release line of each setting of the server on the class
 * path to the file. It uses only reflection, so that it runs with every version.
 */
public final class ListSettings {
    private static final String TEXT = "text";
    private static final Map<String, String> SETTINGS = new TreeMap<>();

    private ListSettings() {}

    public static void main(String[] arguments) throws IOException, ReflectiveOperationException {
        switch (arguments[0]) {
            case "kafka" -> listKafka();
            case "pulsar" -> listPulsar();
            case "bookie" -> listBookie();
            case "kafka-defaults" -> listKafkaDefaults();
            case "pulsar-defaults" -> listPulsarDefaults();
            default -> throw new IllegalArgumentException("unknown table " + arguments[0]);
        }
        List<String> rows = SETTINGS.entrySet().stream()
                .map(setting -> String.join(" ", setting.getKey(), setting.getValue(), arguments[1]))
                .toList();
        Files.write(Path.of(arguments[2]), rows, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }

    private static void listKafka() throws ReflectiveOperationException {
        Object definition = Class.forName("kafka.server.KafkaConfig").getMethod("configDef").invoke(null);
        for (Object key : ((Map<?, ?>) field(definition, "configKeys")).values()) {
            String type = field(key, "type").toString().toLowerCase(Locale.ROOT);
            SETTINGS.put((String) field(key, "name"), kafkaType(type, field(key, "validator")));
        }
    }

    private static void listKafkaDefaults() throws ReflectiveOperationException {
        Object definition = Class.forName("kafka.server.KafkaConfig").getMethod("configDef").invoke(null);
        for (Object key : ((Map<?, ?>) field(definition, "configKeys")).values()) {
            if ((boolean) key.getClass().getMethod("hasDefault").invoke(key)) {
                SETTINGS.put((String) field(key, "name"), asInFile(field(key, "defaultValue")));
            }
        }
    }

    private static void listPulsarDefaults() throws ReflectiveOperationException {
        Class<?> type = Class.forName("org.apache.pulsar.broker.ServiceConfiguration");
        Object configuration = type.getConstructor().newInstance();
        for (Field field : type.getDeclaredFields()) {
            if (!Modifier.isStatic(field.getModifiers()) && !field.getName().equals("properties")) {
                SETTINGS.put(field.getName(), asInFile(field(configuration, field.getName())));
            }
        }
    }

    private static String asInFile(Object value) {
        return switch (value) {
            case null -> "";
            case Optional<?> optional -> asInFile(optional.orElse(null));
            case Class<?> type -> type.getName();
            case Set<?> items -> asInFile(items.stream().map(Object::toString).sorted().toList());
            case Collection<?> items -> items.stream().map(Object::toString).collect(Collectors.joining(","));
            case Map<?, ?> entries -> asInFile(entries.entrySet());
            default -> value.toString();
        };
    }

    private static String kafkaType(String type, Object validator) throws ReflectiveOperationException {
        return switch (validator == null ? "" : validator.getClass().getSimpleName()) {
            case "Range" -> type + range((Number) field(validator, "min"), (Number) field(validator, "max"));
            case "ValidString" -> keywords("keyword", field(validator, "validStrings"));
            case "CaseInsensitiveValidString" -> keywords("keyword-in-any-case", field(validator, "validStrings"));
            case "ValidList" -> {
                boolean mayBeEmpty = accepts(validator, List.of());
                Object words = field(field(validator, "validString"), "validStrings");
                yield keywords(mayBeEmpty ? "list-or-empty" : "list", words);
            }
            default -> List.of("boolean", "short", "int", "long", "double").contains(type) ? type : TEXT;
        };
    }

    private static boolean accepts(Object validator, Object value) throws ReflectiveOperationException {
        try {
            validator.getClass().getMethod("ensureValid", String.class, Object.class).invoke(validator, "", value);
            return true;
        } catch (InvocationTargetException refusal) {
            return false;
        }
    }

    private static void listPulsar() throws ReflectiveOperationException {
        Class<? extends Annotation> contextClass =
                Class.forName("org.apache.pulsar.common.configuration.FieldContext").asSubclass(Annotation.class);
        for (Field field : Class.forName("org.apache.pulsar.broker.ServiceConfiguration").getDeclaredFields()) {
            if (Modifier.isStatic(field.getModifiers()) || field.getName().equals("properties")) {
                continue;
            }
            String type = pulsarType(field.getGenericType());
            Annotation context = field.getAnnotation(contextClass);
            if (context != null && List.of("int", "long", "double").contains(type)) {
                long min = (long) contextClass.getMethod("minValue").invoke(context);
                long max = (long) contextClass.getMethod("maxValue").invoke(context);
                type += range(min == Long.MIN_VALUE ? null : min, max == Long.MAX_VALUE ? null : max);
            }
            SETTINGS.put(field.getName(), type);
        }
    }

    private static String pulsarType(Type type) {
        if (type instanceof ParameterizedType generic) {
            Type item = generic.getActualTypeArguments()[0];
            return generic.getRawType() == Optional.class ? pulsarType(item) : TEXT;
        }
        Class<?> plain = (Class<?>) type;
        if (plain.isEnum()) {
            return keywords("keyword", Arrays.asList(plain.getEnumConstants()));
        }
        return primitiveType(plain.getSimpleName());
    }

    /** BookKeeper declares no types, so this calls each getter and notes how it reads which key. */
    private static void listBookie() throws ReflectiveOperationException {
        Class<?> server = Class.forName("org.apache.bookkeeper.conf.ServerConfiguration");
        Object configuration = server.getConstructor().newInstance();
        Method add = Arrays.stream(server.getMethods())
                .filter(method -> method.getName().equals("addConfiguration") && method.getParameterCount() == 1)
                .findFirst()
                .orElseThrow();
        InvocationHandler observer = (proxy, method, arguments) -> {
            if (method.getName().equals("containsKey")) {
                noteRead((String) arguments[0]);
            }
            return method.getReturnType() == boolean.class ? false : null;
        };
        add.invoke(configuration, Proxy.newProxyInstance(server.getClassLoader(), add.getParameterTypes(), observer));
        for (Method getter : server.getMethods()) {
            if (getter.getParameterCount() == 0 && isBookKeeper(getter.getDeclaringClass().getName())) {
                try {
                    getter.invoke(configuration);
                } catch (InvocationTargetException unset) {
                    // A getter without a default fails, after it has looked for its key.
                }
            }
        }
    }

    /** The type is in the name of the library's method that BookKeeper called, such as `getInt`. */
    private static void noteRead(String key) {
        String method = StackWalker.getInstance()
                .walk(frames -> frames.takeWhile(frame -> !isBookKeeper(frame.getClassName())).toList())
                .getLast()
                .getMethodName();
        String type = primitiveType(method.replaceFirst("^get", ""));
        SETTINGS.merge(key, type, (known, other) -> known.equals(TEXT) ? other : known);
    }

    private static boolean isBookKeeper(String className) {
        return className.startsWith("org.apache.bookkeeper.");
    }

    private static String primitiveType(String javaName) {
        return switch (javaName.toLowerCase(Locale.ROOT)) {
            case "boolean" -> "boolean";
            case "int", "integer" -> "int";
            case "long" -> "long";
            case "float", "double" -> "double";
            default -> TEXT;
        };
    }

    private static String range(Number min, Number max) {
        return min == null && max == null ? "" : ":" + bound(min) + "," + bound(max);
    }

    private static String bound(Number number) {
        return number == null ? "" : new BigDecimal(number.toString()).stripTrailingZeros().toPlainString();
    }

    private static String keywords(String type, Object values) {
        String joined = ((Collection<?>) values).stream().map(Object::toString).sorted().collect(Collectors.joining(","));
        return joined.isEmpty() ? TEXT : type + ":" + joined;
    }

    private static Object field(Object object, String name) throws ReflectiveOperationException {
        Field field = object.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(object);
    }
}
