/** A radio button group, which can be operated with the arrow keys. */
interface RadioGroupProps<Option extends string> {
  readonly label: string;
  readonly value: Option;
  readonly options: readonly Option[];
  readonly onSelect: (option: Option) => void;
}

export function RadioGroup<Option extends string>({ label, value, options, onSelect }: RadioGroupProps<Option>) {
  return (
    <fieldset class="choice">
      <legend class="visually-hidden">{label}</legend>
      {options.map(option => (
        <label key={option}>
          <input type="radio" name={label} checked={option === value} onChange={() => onSelect(option)} />
          <span>{option}</span>
        </label>
      ))}
    </fieldset>
  );
}
